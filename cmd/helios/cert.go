package main

import (
	"cmp"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/heliosdb/helios/node"
)

func certCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "cert", Short: "Create TLS certificates"}
	cmd.AddCommand(clientCertCommand())
	return cmd
}

func clientCertCommand() *cobra.Command {
	var data, out string
	cmd := &cobra.Command{
		Use:   "create-client USER",
		Short: "Create a client certificate for a SQL user",
		Long: `Create a client certificate and key for a SQL user, signed by the certificate authority in
the server's data directory. To log in with it, the user needs an HBA rule with method cert:

  hostssl  all  USER  all  cert`,
		Example: `  helios cert create-client ann --data ./pg --out .
  psql "host=localhost dbname=heliosdb user=ann sslmode=verify-full sslrootcert=./pg/certs/ca.crt sslcert=ann.crt sslkey=ann.key"`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			cert, key, err := node.ClientCertificate(data, args[0], out)
			if err == nil {
				fmt.Fprintf(cmd.OutOrStdout(), "%s\n%s\n", cert, key)
			}
			return err
		},
	}
	cmd.Flags().StringVar(&data, "data", cmp.Or(os.Getenv("HELIOS_DATA_DIR"), "helios-data"), "data directory of the server (env HELIOS_DATA_DIR)")
	cmd.Flags().StringVar(&out, "out", ".", "directory to write the certificate and key to")
	return cmd
}

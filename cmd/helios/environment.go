package main

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Flags can be set by the environment, as containers like it: --hba-file by HELIOS_HBA_FILE.
// Some variables have other names.
var variables = map[string]string{"data": "HELIOS_DATA_DIR", "ha-sync-mode": "HA_SYNC_MODE", "failover": "HA_FAILOVER"}

func variableOf(flag string) string {
	if name, ok := variables[flag]; ok {
		return name
	}
	return "HELIOS_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// fromEnvironment gives flags that were not given the values of their variables. A variable
// may be meant for other nodes of the same file: one without a use here is no error.
func fromEnvironment(flags *pflag.FlagSet) (err error) {
	flags.VisitAll(func(f *pflag.Flag) {
		value := os.Getenv(variableOf(f.Name))
		if value == "" || f.Changed || f.Name == "help" || err != nil {
			return
		}
		if e := f.Value.Set(value); e != nil {
			err = fmt.Errorf("%s=%q: %w", variableOf(f.Name), value, e)
		}
	})
	return err
}

// listEnvironment adds each flag's environment variable to its help, before the default. Call it
// after the command has all its flags.
func listEnvironment(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		text, _, _ := strings.Cut(f.Usage, " (default ")
		f.Usage = text + " (env " + variableOf(f.Name) + ")" + f.Usage[len(text):]
	})
	cmd.Long += `

A flag overrides its environment variable. HELIOS_CLUSTER_SECRET can hold the cluster secret
itself, in place of --cluster-secret-file.`
	if cmd.Flags().Lookup("password-file") != nil {
		cmd.Long += " HELIOS_PASSWORD does the same for --password-file."
	}
}

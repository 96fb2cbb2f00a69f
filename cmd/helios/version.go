package main

import (
	"fmt"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"github.com/heliosdb/helios/internal/cluster/feature"
)

// version is what "helios version" and the startup messages print. The Makefile sets it at link
// time. Builds without the Makefile take it from the module's build information.
var version string

func init() {
	if version == "" {
		info, _ := debug.ReadBuildInfo() // nil if the binary has none
		version = moduleVersion(info)
	}
}

// moduleVersion returns the tag or pseudo-version that the go command recorded for the main
// module, without the leading "v". It returns "devel" if none was recorded.
func moduleVersion(info *debug.BuildInfo) string {
	if info != nil {
		if v, ok := strings.CutPrefix(info.Main.Version, "v"); ok {
			return v
		}
	}
	return "devel"
}

func versionCommand() *cobra.Command {
	var features bool
	cmd := &cobra.Command{
		Use: "version", Short: "Print the version", Args: cobra.NoArgs,
		Run: func(cmd *cobra.Command, _ []string) {
			fmt.Fprintln(cmd.OutOrStdout(), "helios", version)
			if features {
				for _, flag := range feature.Flags {
					fmt.Fprintln(cmd.OutOrStdout(), flag)
				}
			}
		},
	}
	cmd.Flags().BoolVar(&features, "features", false, "also list the feature flags of this build")
	return cmd
}

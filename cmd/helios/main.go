// Command helios is the whole of Helios in one binary: a demo cluster, one node, a
// router, and the operators' commands, which are thin SQL clients.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"runtime/pprof"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/heliosdb/helios/backup"
	"github.com/heliosdb/helios/internal/changes/migrate"
	"github.com/heliosdb/helios/internal/resource/memlimit"
	"github.com/heliosdb/helios/node"
)

// ballastBytes is heap that is never touched and takes no memory. The collector runs when the heap
// has doubled: with the few megabytes that a router keeps, dozens of times in a second.
const ballastBytes = 32 << 20

func main() {
	terminated, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	ctx, stop := signal.NotifyContext(terminated, os.Interrupt)
	defer stop()
	defer runtime.KeepAlive(make([]byte, ballastBytes))
	memlimit.KeepHeadroom(ballastBytes)
	bypassProxies()
	if dir := os.Getenv("HELIOS_CPU_PROFILE"); dir != "" {
		if err := profile(dir); err != nil {
			fmt.Fprintln(os.Stderr, "helios: cannot start CPU profiling:", err)
		}
		defer pprof.StopCPUProfile()
	}
	root := command()
	if cmd, _, err := root.Find(os.Args[1:]); err == nil && cmd.GroupID == "run" {
		context.AfterFunc(ctx, abortOverdueShutdown)
	}
	if cmd, err := root.ExecuteContextC(ctx); err != nil {
		report(os.Stderr, cmd, err)
		if terminated.Err() == nil || !serves(cmd) { // a step that SIGTERM has cut short may return any error
			os.Exit(exitCode(err))
		}
	}
}

// shutdownLimit exceeds the time after which a node gives up on a hung disk and exits by itself.
const shutdownLimit = 45 * time.Second

// abortOverdueShutdown ends the process if it is still there after shutdownLimit, and prints what each goroutine
// waits for. It is then no worse off than after a crash.
func abortOverdueShutdown() {
	time.Sleep(shutdownLimit)
	fmt.Fprintf(os.Stderr, "helios: shutdown did not finish within %v\n", shutdownLimit)
	_ = pprof.Lookup("goroutine").WriteTo(os.Stderr, 1) // there is nowhere else to report to
	os.Exit(1)
}

// serves reports whether a command runs until it is stopped, so that SIGTERM is its normal end, also while it starts.
func serves(cmd *cobra.Command) bool {
	checks, _ := cmd.Flags().GetBool("check") // false without the flag
	return cmd.GroupID == "run" && !checks
}

// bypassProxies keeps HTTP_PROXY and HTTPS_PROXY from applying to this process, which talks only to its
// own cluster and its backup repository. etcd offers no other way for the connections between observers.
func bypassProxies() { _ = os.Setenv("NO_PROXY", "*") } // fails only for an invalid name

// profile begins to write where the process spends its time, to a new file in a folder.
func profile(dir string) error {
	f, err := os.CreateTemp(dir, "*.prof")
	if err != nil {
		return err
	}
	return pprof.StartCPUProfile(f)
}

func command() *cobra.Command {
	root := &cobra.Command{
		Use:   "helios",
		Short: "A PostgreSQL-compatible, vector-aware, sharded SQL database",
		Long: `Helios is a PostgreSQL-compatible, vector-aware, sharded SQL database.

To try it, run "helios demo", which starts a complete cluster in one process.`,
		Version:       version,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.AddGroup(
		&cobra.Group{ID: "run", Title: "Run a process:"},
		&cobra.Group{ID: "operate", Title: "Operate a running cluster (connect with --url or HELIOS_URL):"},
	)
	add := func(group string, cmds ...*cobra.Command) {
		for _, c := range cmds {
			c.GroupID = group
			root.AddCommand(c)
		}
	}
	add("run", demoCommand(), serverCommand(), routerCommand(), proxyCommand())
	add("operate", reshardCommand(), placementCommand(), rangeCommand(), mapCommand(), statusCommand(), switchoverCommand(), failoverCommand(), removeCommand(), observerCommand(), verifyCommand(), checkCommand(), repairCommand(), debugCommand())
	add("operate", importCommand(), exportCommand(), backupCommand(), restoreCommand(), pipelineCommand(), migrateCommand())
	root.AddCommand(certCommand(), healthCommand(), versionCommand())
	add("operate", branchCommand(), regionCommand())
	completeChoices(root)
	refuseUnknownSubcommands(root)
	root.SetVersionTemplate("helios {{.Version}}\n")
	return root
}

// exitCode is 130 after Ctrl-C, 3 when helios verify, check or router --check has found a difference or a
// backup is damaged, or when reshard grow or check has failed in a way that no retry mends,
// and 1 for every other error.
func exitCode(err error) int {
	switch {
	case errors.Is(err, context.Canceled):
		return 130
	case errors.Is(err, errDiffers), errors.Is(err, node.ErrFileDiffers), errors.Is(err, backup.ErrDamaged),
		errors.Is(err, errRowsDiffer), errors.Is(err, errRegionsDiffer), errors.Is(err, migrate.ErrObstacles),
		errors.Is(err, errGrowthAborted), errors.Is(err, errNotDrained):
		return 3
	}
	return 1
}

package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/heliosdb/helios/backup"
	"github.com/heliosdb/helios/internal/net/keyfile"
)

// repository holds the flags that name a backup repository.
type repository struct {
	client
	location, keyFile string
}

const locationHelp = "directory or s3://BUCKET/PREFIX of the repository"

// flags adds the location under the given names, of which all but the first are hidden aliases.
func (r *repository) flags(cmd *cobra.Command, names ...string) {
	for i, name := range names {
		cmd.Flags().StringVar(&r.location, name, os.Getenv("HELIOS_REPOSITORY"), locationHelp+" (env HELIOS_REPOSITORY)")
		flag := cmd.Flags().Lookup(name)
		flag.DefValue, flag.Hidden = "", i > 0
	}
	cmd.Flags().StringVar(&r.keyFile, "key-file", "", "file with the repository's encryption key, at least 32 random bytes; only its owner may read it")
}

// offlineFlags are those of a command that needs no cluster.
func (r *repository) offlineFlags(cmd *cobra.Command) {
	r.flags(cmd, "from", "to")
	r.client.flags(cmd)
	cmd.Flags().Lookup("url").Hidden = true // accepted, so that scripts can pass the same flags to every command
}

func (r *repository) open(cmd *cobra.Command, flag string, create bool) (*backup.Repository, error) {
	if r.location == "" {
		return nil, fmt.Errorf("no repository specified: pass --%s DIRECTORY or --%[1]s s3://BUCKET/PREFIX, or set HELIOS_REPOSITORY", flag)
	}
	o := backup.Options{Create: create}
	if r.keyFile != "" || cmd.Flags().Changed("key-file") {
		var err error
		if o.Key, err = readKey(r.keyFile); err != nil {
			return nil, fmt.Errorf("--key-file: %w", err)
		}
	}
	repo, err := backup.Open(cmd.Context(), r.location, o)
	if errors.Is(err, backup.ErrWrongKey) {
		err = fmt.Errorf("%w (check --key-file)", err)
	}
	return repo, err
}

// readKey ignores a byte order mark and line ends after the key, which editors add and remove.
func readKey(path string) ([]byte, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, err
	case info.Mode().IsRegular() && !keyfile.Private(info):
		return nil, fmt.Errorf("others can access %s: run chmod 600 on it", path)
	}
	key, err := os.ReadFile(path)
	return append([]byte{}, bytes.TrimRight(bytes.TrimPrefix(key, []byte("\ufeff")), "\r\n")...), err
}

// checkServer fails before a repository is created for a cluster that cannot be reached.
func (r *repository) checkServer(cmd *cobra.Command) error {
	conn, err := r.connect(cmd.Context(), nil)
	if err != nil {
		return err
	}
	return conn.Close(cmd.Context())
}

// takeBackup takes one snapshot, or archives until it is interrupted.
func takeBackup(cmd *cobra.Command, r *repository, o backup.FollowOptions, follow bool) error {
	if err := r.checkServer(cmd); err != nil {
		return err
	}
	repo, err := r.open(cmd, "to", true)
	if err != nil {
		return err
	}
	if follow {
		return repo.Follow(cmd.Context(), r.url, o)
	}
	snapshot, err := repo.Backup(cmd.Context(), r.url, o.BackupOptions)
	if err == nil {
		o.OnSnapshot(snapshot)
	}
	return err
}

func backupCommand() *cobra.Command {
	var r repository
	var follow bool
	var health followerHealth
	var o backup.FollowOptions
	cmd := &cobra.Command{
		Use:   "backup",
		Short: "Back up all databases while the cluster runs",
		Long: `Back up all databases at one timestamp while the cluster runs. Only the chunks that the
repository lacks are stored. The first backup creates the repository, encrypted if it is
given --key-file.

With --follow the command keeps running and archives every commit, so that "helios restore"
can reach any point in time. It takes a snapshot only if the archive needs one.

For S3, set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and if needed AWS_REGION and
AWS_ENDPOINT_URL.`,
		Example: "  helios backup --to /backup/helios\n  helios backup --to s3://backups/helios --key-file backup.key --follow",
		Args:    cobra.NoArgs,
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if o.Interval <= 0 || cmd.Flags().Changed("interval") && !follow {
			return errors.New("--interval must be positive, and needs --follow")
		}
		if health.address != "" && !follow {
			return errors.New("--http needs --follow")
		}
		p := newProgressPrinter(cmd, r.json)
		defer p.endBar()
		o.Reporter = p.reporter()
		o.OnSnapshot = func(s backup.Snapshot) {
			p.result(snapshotOf(s), "snapshot at %s (LSN %s): %d rows, %s; wrote %s", s.At, s.At.LSN(), s.Rows, size(s.Bytes), size(s.Written))
		}
		o.OnError, o.OnArchived = health.set, func(backup.Point) { health.set(nil) }
		health.stallAfter = max(3*o.Interval, archiveStall)
		health.progress()
		show := o.Progress
		o.Progress = func(step backup.Progress) {
			if health.progress(); show != nil {
				show(step)
			}
		}
		run := func() error { return takeBackup(cmd, &r, o, follow) }
		if follow {
			return adviseAdopt(health.follow(cmd.Context(), p.notice, run))
		}
		return adviseAdopt(run())
	}
	r.flags(cmd, "to")
	r.client.flags(cmd)
	health.flags(cmd)
	cmd.Flags().BoolVar(&follow, "follow", false, "keep running, and archive every commit")
	cmd.Flags().DurationVar(&o.Interval, "interval", 10*time.Second, "time between two uploads of --follow")
	cmd.Flags().BoolVar(&o.Full, "full", false, "store all rows again, and share nothing with earlier snapshots")
	cmd.Flags().BoolVar(&o.Adopt, "adopt", false, "continue another cluster's repository with this cluster, as after a disaster and a restore")
	cmd.AddCommand(backupListCommand(), backupVerifyCommand(), backupPruneCommand())
	return cmd
}

func adviseAdopt(err error) error {
	if errors.Is(err, backup.ErrOtherCluster) {
		return fmt.Errorf("%w; if this cluster replaces that one, restore into it first, and then back it up once with --adopt", err)
	}
	return err
}

// pointJSON is a point in the output of --json.
type pointJSON struct {
	Time string `json:"time"`
	LSN  string `json:"lsn"`
}

func pointOf(p backup.Point) pointJSON { return pointJSON{p.String(), p.LSN()} }

type snapshotJSON struct {
	pointJSON
	Rows    int64  `json:"rows"`
	Bytes   int64  `json:"bytes"`
	Written int64  `json:"written_bytes"`
	Cluster string `json:"cluster"`
}

func snapshotOf(s backup.Snapshot) snapshotJSON {
	return snapshotJSON{pointOf(s.At), s.Rows, s.Bytes, s.Written, s.Cluster}
}

func backupListCommand() *cobra.Command {
	var r repository
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the snapshots, the restorable intervals and the schema changes",
		Long: `List the snapshots, the restorable intervals and the archived schema changes. Pass the LSN of
a schema change to "helios restore --until" to stop just before it.`,
		Example: "  helios backup list --from /backup/helios",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			repo, err := r.open(cmd, "from", false)
			if err != nil {
				return err
			}
			l, err := repo.List(cmd.Context())
			if err != nil {
				return err
			}
			return printListing(cmd.OutOrStdout(), l, r.json)
		},
	}
	r.offlineFlags(cmd)
	return cmd
}

func printListing(out io.Writer, l backup.Listing, asJSON bool) error {
	names := []string{"kind", "time", "lsn", "until", "until_lsn", "rows", "bytes", "written_bytes", "statement", "cluster"}
	var snapshots, intervals, definitions, all [][]any
	for _, s := range l.Snapshots {
		snapshots = append(snapshots, []any{s.At, s.At.LSN(), s.Rows, size(s.Bytes), size(s.Written), s.Cluster})
		all = append(all, []any{"snapshot", s.At.String(), s.At.LSN(), nil, nil, s.Rows, s.Bytes, s.Written, nil, s.Cluster})
	}
	for _, i := range l.Intervals {
		intervals = append(intervals, []any{i.From, i.To})
		all = append(all, []any{"interval", i.From.String(), i.From.LSN(), i.To.String(), i.To.LSN(), nil, nil, nil, nil, nil})
	}
	for _, d := range l.Definitions {
		definitions = append(definitions, []any{d.At, d.LSN(), d.Statement})
		all = append(all, []any{"ddl", d.At.String(), d.LSN(), nil, nil, nil, nil, nil, d.Statement, nil})
	}
	if asJSON {
		return printJSON(out, names, all)
	}
	err := printTable(out, []string{"snapshot", "lsn", "rows", "size", "written", "cluster"}, snapshots)
	if err == nil && len(intervals) > 0 {
		fmt.Fprintln(out)
		err = printTable(out, []string{"restorable from", "until"}, intervals)
	}
	if err == nil && len(definitions) > 0 {
		fmt.Fprintln(out)
		err = printTable(out, []string{"schema change", "lsn", "statement"}, definitions)
	}
	return err
}

func backupVerifyCommand() *cobra.Command {
	var r repository
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "Read the whole repository, and name each missing or corrupt object",
		Long: `Read the whole repository, and name each missing or corrupt object.

The exit code is 0 if the repository is intact, 3 if it is damaged, and 1 if it could not be read.`,
		Example: "  helios backup verify --from /backup/helios",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			repo, err := r.open(cmd, "from", false)
			if err != nil {
				return err
			}
			p := newProgressPrinter(cmd, r.json)
			defer p.endBar()
			if err := repo.Verify(cmd.Context(), p.reporter()); err != nil {
				return oneLine{err}
			}
			p.result(map[string]bool{"intact": true}, "the repository is intact")
			return nil
		},
	}
	r.offlineFlags(cmd)
	return cmd
}

// oneLine separates joined errors by semicolons, because report prints one line.
type oneLine struct{ error }

func (e oneLine) Error() string {
	return strings.ReplaceAll(e.error.Error(), "\n"+backup.ErrDamaged.Error()+":", ";")
}

func (e oneLine) Unwrap() error { return e.error }

func backupPruneCommand() *cobra.Command {
	var r repository
	var keep string
	var former bool
	cmd := &cobra.Command{
		Use:   "prune",
		Short: "Remove what is not needed to restore the recent past",
		Long: `Remove what is not needed to restore any point within --keep. The last snapshot before that
period remains, and so does the newest of each cluster. It is safe while backups run.`,
		Example: "  helios backup prune --from /backup/helios --keep 14d",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			period, err := parsePeriod(keep)
			if err != nil {
				return err
			}
			repo, err := r.open(cmd, "from", false)
			if err != nil {
				return err
			}
			prune := repo.Prune
			if former {
				prune = repo.PruneFormer
			}
			pruned, err := prune(cmd.Context(), time.Now().Add(-period))
			if err != nil {
				return err
			}
			p := newProgressPrinter(cmd, r.json)
			if pruned.Former > 0 {
				p.notice(fmt.Sprintf("%d snapshots of former clusters remain; --former-clusters removes them", pruned.Former))
			}
			if pruned.Deferred {
				p.notice("a backup is running or ended abruptly in the last five minutes, so unused packs remain until the next prune")
			}
			p.result(map[string]int64{"snapshots": int64(pruned.Snapshots), "objects": int64(pruned.Objects), "bytes": pruned.Bytes},
				"removed %d snapshots: %d objects, %s", pruned.Snapshots, pruned.Objects, size(pruned.Bytes))
			return nil
		},
	}
	r.offlineFlags(cmd)
	cmd.Flags().StringVar(&keep, "keep", "", "period to keep restorable, such as 14d or 36h")
	cmd.Flags().BoolVar(&former, "former-clusters", false, "also remove the backups of replaced clusters that end before the period")
	return cmd
}

func parsePeriod(text string) (time.Duration, error) {
	if days, err := strconv.ParseUint(strings.TrimSuffix(text, "d"), 10, 16); err == nil && strings.HasSuffix(text, "d") {
		return time.Duration(days) * 24 * time.Hour, nil
	}
	if d, err := time.ParseDuration(text); err == nil && d >= 0 {
		return d, nil
	}
	return 0, fmt.Errorf("--keep must be a period such as 14d or 36h, not %q", text)
}

type restoredJSON struct {
	pointJSON
	Databases []string `json:"databases"`
	Tables    int      `json:"tables"`
	Rows      int64    `json:"rows"`
}

// size formats a number of bytes in binary units.
func size(n int64) string { return humanize.IBytes(uint64(n)) }

// archiveStall is the least time without progress after which the archiver reports that it is failing.
const archiveStall = 30 * time.Second

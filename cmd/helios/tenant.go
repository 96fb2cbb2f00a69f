package main

import (
	"errors"
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/heliosdb/helios/backup"
	"github.com/heliosdb/helios/internal/files/tenancy"
	"github.com/heliosdb/helios/internal/sql"
)

// tenantFlags are the flags by which export and restore select one tenant.
type tenantFlags struct{ tenancy.Choice }

func (t *tenantFlags) add(cmd *cobra.Command, verb string) {
	f := cmd.Flags()
	f.StringVar(&t.Value, "tenant", "", verb+" only the rows with this value of the shard key, in all colocated tables")
	f.StringArrayVar(&t.ColocatedWith, "colocated-with", nil,
		"with --tenant, a table of the tenant, which selects its colocation group; repeatable")
	f.StringArrayVar(&t.Exclude, "exclude", nil, "with --tenant, a table to leave out; repeatable")
}

// choice returns nil without --tenant. more names other flags that need it.
func (t *tenantFlags) choice(cmd *cobra.Command, more ...string) (*tenancy.Choice, error) {
	if cmd.Flags().Changed("tenant") {
		if t.Value == "" { // as from an unset shell variable
			return nil, errors.New("--tenant is empty")
		}
		return &t.Choice, nil
	}
	for _, name := range append(more, "colocated-with", "exclude") {
		if cmd.Flags().Changed(name) {
			return nil, fmt.Errorf("--%s needs --tenant", name)
		}
	}
	return nil, nil
}

// tenantPlanJSON is what the restore of a tenant prints before it changes anything.
type tenantPlanJSON struct {
	Tenant string               `json:"tenant"`
	At     pointJSON            `json:"at"`
	Tables []backup.Replacement `json:"replaces"`
}

// tenantRestore returns the options that restore a tenant, and print the plan.
func tenantRestore(c *tenancy.Choice, dryRun bool, p *progressPrinter) *backup.Tenant {
	plan := func(at backup.Point, tables []backup.Replacement) {
		var text strings.Builder
		w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
		fmt.Fprintln(w, "TABLE\tROWS NOW\tIN THE BACKUP")
		for _, t := range tables {
			fmt.Fprintf(w, "%s\t%d\t%d\n", t.Table, t.Present, t.Restored)
		}
		w.Flush() //nolint:errcheck // it writes to memory
		p.result(tenantPlanJSON{c.Value, pointOf(at), tables}, "the rows of tenant %s are to be replaced by those of %s (LSN %s):\n%s",
			sql.QuoteLiteral(c.Value), at, at.LSN(), strings.TrimSuffix(text.String(), "\n"))
	}
	return &backup.Tenant{Value: c.Value, ColocatedWith: c.ColocatedWith, Exclude: c.Exclude, DryRun: dryRun, Plan: plan}
}

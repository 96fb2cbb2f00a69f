package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/heliosdb/helios/backup"
)

const (
	redrawInterval = 100 * time.Millisecond
	lineInterval   = 5 * time.Second // between lines of progress where no bar can be drawn
)

// progressPrinter is the progress display of all commands. It draws a bar on a terminal. Notices go to
// standard error, so that scripts can parse the result.
type progressPrinter struct {
	out, errs io.Writer
	quiet     bool // the output is JSON
	bar       bool // out is a terminal
	drawn     bool // the cursor is behind a bar
	phase     string
	shown     time.Time
}

func newProgressPrinter(cmd *cobra.Command, asJSON bool) *progressPrinter {
	return progressTo(cmd.OutOrStdout(), cmd.ErrOrStderr(), asJSON)
}

func progressTo(out, errs io.Writer, asJSON bool) *progressPrinter {
	return &progressPrinter{out: out, errs: errs, quiet: asJSON, bar: !asJSON && isTerminal(out), shown: time.Now()}
}

// drawBar redraws the bar on a terminal. It skips steps that follow closely, except the last.
func (p *progressPrinter) drawBar(done, total int64, text string) {
	if !p.bar || p.drawn && done != total && time.Since(p.shown) < redrawInterval {
		return
	}
	p.drawn, p.shown = true, time.Now()
	fmt.Fprintf(p.out, "\r%s %s\x1b[K", progressBar(min(done, total), total), text)
}

// endBar leaves the line of the bar, if one is drawn.
func (p *progressPrinter) endBar() {
	if p.drawn {
		p.drawn = false
		fmt.Fprintln(p.out)
	}
}

// advance is drawBar for work that also reports elsewhere than on a terminal, by a notice now and then.
func (p *progressPrinter) advance(done, total int64, text string) {
	if p.bar {
		p.drawBar(done, total, text)
	} else if time.Since(p.shown) >= lineInterval {
		p.shown = time.Now()
		p.notice(text)
	}
}

func (p *progressPrinter) reporter() backup.Reporter {
	return backup.Reporter{Progress: p.draw, Notice: p.notice}
}

// draw is drawBar for work in phases, each of which shows at once.
func (p *progressPrinter) draw(at backup.Progress) {
	if p.bar && at.Phase != p.phase {
		p.phase, p.shown = at.Phase, time.Time{}
	}
	text := at.Phase
	if at.Rows > 0 {
		text += fmt.Sprintf(": %d rows", at.Rows)
	}
	p.drawBar(at.Done, at.Total, text)
}

func (p *progressPrinter) notice(text string) {
	p.endBar()
	if p.quiet {
		json.NewEncoder(p.errs).Encode(map[string]string{"notice": text}) //nolint:errcheck // as with Fprintln
		return
	}
	fmt.Fprintln(p.errs, "helios:", text)
}

// result prints a line for people, or value as JSON.
func (p *progressPrinter) result(value any, format string, args ...any) {
	p.endBar()
	if p.quiet {
		json.NewEncoder(p.out).Encode(value) //nolint:errcheck // as with Fprintf
		return
	}
	fmt.Fprintf(p.out, format+"\n", args...)
}

func progressBar(done, all int64) string {
	const width = 30
	n := 0
	if all > 0 {
		n = int(done * width / all)
	}
	return "[" + strings.Repeat("#", n) + strings.Repeat(".", width-n) + "]"
}

func isTerminal(out io.Writer) bool {
	f, ok := out.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

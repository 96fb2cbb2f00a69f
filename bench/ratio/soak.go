package main

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"
)

// A soak run has soakSteps equal steps, so those of half an hour are minutes. The last must keep
// soakKept of the rate of step soakSettled.
const (
	soakSteps   = 30
	soakSettled = 5
	soakKept    = 0.85
)

// soakScript mixes reads, single-row updates, TPC-B and the job queue. The number of rows stays level.
var soakScript = "\\set pick random(1, 10)\n\\if :pick <= 4\n" + pointSelect + "\\elif :pick <= 7\n" + singleUpdate +
	"\\elif :pick <= 9\n" + transaction(tellerAndBranch) + "\\else\n" + queueScript + "\\endif\n"

// soak runs a mixed load on the standard set-up, and prints the rate, memory and disk space of each step.
// It fails if the rate decays.
func soak(ctx context.Context, w *world) error {
	s, err := w.start(ctx, standardSetup)
	if err != nil {
		return err
	}
	for _, d := range []dataset{bank, queue} {
		if err := ready(ctx, w.o, s, d); err != nil {
			return err
		}
	}
	seconds := int(w.o.soak / soakSteps / time.Second)
	fmt.Println("| until second | transactions a second | memory, MB | disk, MB |\n|--:|--:|--:|--:|")
	var rates []float64
	for step := 1; step <= soakSteps; step++ {
		rate, err := benchOnce(ctx, w.o, s, soakScript, 8, seconds)
		if err == nil {
			err = execute(ctx, s.url, "TRUNCATE history")
		}
		if err != nil {
			return fmt.Errorf("step %d: %w", step, err)
		}
		rates = append(rates, rate)
		fmt.Printf("| %d | %s | %d | %d |\n", step*seconds, number(rate), s.memoryMB(), s.diskMB())
	}
	kept := rates[soakSteps-1] / rates[soakSettled-1]
	fmt.Printf("\nThe last step has %.2f of the rate of step %d.\n", kept, soakSettled)
	if kept < soakKept {
		return fmt.Errorf("the rate fell below %.2f", soakKept)
	}
	return nil
}

// diskMB is the size of the files in a server's directory. It skips those that vanish meanwhile.
func (s *server) diskMB() (sum int64) {
	_ = filepath.WalkDir(s.dir, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil {
			if info, err := entry.Info(); err == nil {
				sum += info.Size()
			}
		}
		return nil
	})
	return sum >> 20
}

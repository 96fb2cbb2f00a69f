package node

import (
	"bufio"
	"os"
	"strconv"
	"strings"
	"time"
)

// machineBusy gives wal.Options.Busy for this machine: whether its processors were at work for
// most of the time lately. Where the system does not tell, they never are.
func machineBusy() func() bool {
	const every, most = 100 * time.Millisecond, 0.6
	var (
		looked time.Time
		was    processorTimes
		busy   bool
	)
	return func() bool {
		if time.Since(looked) >= every {
			now := readProcessorTimes()
			busy = float64(now.working-was.working) > most*float64(now.all-was.all)
			looked, was = time.Now(), now
		}
		return busy
	}
}

// processorTimes are the ticks of all processors since the machine started.
type processorTimes struct{ working, all int64 }

func readProcessorTimes() processorTimes {
	f, err := os.Open("/proc/stat")
	if err != nil {
		return processorTimes{}
	}
	defer f.Close()
	line, _ := bufio.NewReader(f).ReadString('\n') // what is cut short has no times
	return parseProcessorTimes(line)
}

// parseProcessorTimes reads "cpu user nice system idle iowait irq softirq steal …"; see proc_stat(5).
func parseProcessorTimes(line string) (t processorTimes) {
	const idle, iowait, steal = 4, 5, 8
	fields := strings.Fields(line)
	if len(fields) <= steal {
		return t
	}
	for i := 1; i <= steal; i++ {
		ticks, _ := strconv.ParseInt(fields[i], 10, 64) // what is no number counts for nothing
		if t.all += ticks; i != idle && i != iowait {
			t.working += ticks
		}
	}
	return t
}

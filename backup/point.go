package backup

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/feed"
)

// Point is a moment in a cluster's history: the state after all commits up to that timestamp.
type Point hlc.Timestamp

// PointAt returns the point after all commits up to a time, to the millisecond.
func PointAt(t time.Time) Point { return Point(hlc.At(t.UnixMilli(), 1<<16-1)) }

// timeLayouts are RFC 3339 and the forms in which PostgreSQL prints a timestamptz.
var timeLayouts = []string{time.RFC3339, "2006-01-02 15:04:05Z07:00", "2006-01-02 15:04:05Z07", "2006-01-02 15:04:05 Z07:00", "2006-01-02 15:04:05 UTC"}

// ParsePoint reads a time with a zone, or an LSN. An LSN stands for the commits before it, so that
// of a commit leaves that commit out.
func ParsePoint(text string) (Point, error) {
	if high, low, ok := strings.Cut(text, "/"); ok {
		h, highErr := strconv.ParseUint(high, 16, 32)
		l, lowErr := strconv.ParseUint(low, 16, 32)
		if highErr == nil && lowErr == nil {
			return max(1, Point(feed.Before(h<<32|l))), nil
		}
	}
	for _, layout := range timeLayouts {
		if t, err := time.Parse(layout, text); err == nil && t.UnixMilli() > 0 && t.UnixMilli() <= hlc.Max.Millis() {
			return PointAt(t), nil
		}
	}
	return 0, fmt.Errorf("%q is neither a time with a zone, such as 2026-03-01T14:30:00Z, nor an LSN, such as 68AD1F2/3C000002", text)
}

// Time returns the point by the cluster's clock.
func (p Point) Time() time.Time { return hlc.Timestamp(p).Time() }

// LSN returns the text from which ParsePoint gives exactly this point.
func (p Point) LSN() string { return formatLSN(feed.EndLSN(hlc.Timestamp(p))) }

func formatLSN(lsn uint64) string { return fmt.Sprintf("%X/%X", lsn>>32, uint32(lsn)) }

// String returns the point's time in RFC 3339.
func (p Point) String() string { return p.Time().Format("2006-01-02T15:04:05.000Z07:00") }

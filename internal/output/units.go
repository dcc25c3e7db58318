package output

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"k8s.io/apimachinery/pkg/util/duration"
)

// ID formats a 64-bit ID like etcd's tools, with 16 hexadecimal digits.
func ID(id uint64) string { return fmt.Sprintf("%016x", id) }

// Bytes formats a size for people, in powers of 1024.
func Bytes(n int64) string { return humanize.IBytes(uint64(max(n, 0))) }

// ParseBytes parses a size such as 100MiB, 1.5G or 1,048,576. A comma that does not separate
// thousands is a decimal point: 1,5G is not 15G.
func ParseBytes(s string) (uint64, error) {
	s = strings.TrimSpace(s)
	if !regexp.MustCompile(`^[1-9]\d{0,2}(,\d{3})+([^,\d]|$)`).MatchString(s) {
		s = strings.ReplaceAll(s, ",", ".")
	}
	return humanize.ParseBytes(s)
}

// SizeChange describes how the size of a file changed.
func SizeChange(before, after int64) string {
	switch {
	case after > before:
		return fmt.Sprintf("%s to %s, grew by %s", Bytes(before), Bytes(after), Bytes(after-before))
	case after == before:
		return fmt.Sprintf("%s before and after", Bytes(before))
	}
	return fmt.Sprintf("%s to %s, %s freed", Bytes(before), Bytes(after), Bytes(before-after))
}

// Compacted describes the compact revision of a database.
func Compacted(revision int64) string {
	if revision <= 0 {
		return "never compacted"
	}
	return fmt.Sprintf("compacted at %d", revision)
}

// Duration formats a duration for people: "48.5 ms", "26.3 s", "2 min 5 s", "3 h", "12 d 4 h".
// The unit is that of the rounded value, so that 59.96 s is "1 min" and not "60 s".
func Duration(d time.Duration) string {
	switch {
	case d == 0:
		return "0 s"
	case d.Round(time.Microsecond) < time.Millisecond:
		return fmt.Sprintf("%d µs", d.Round(time.Microsecond).Microseconds())
	case d.Round(time.Millisecond/10) < time.Second:
		return oneDecimal(d, time.Millisecond) + " ms"
	case d.Round(time.Second/10) < time.Minute:
		return oneDecimal(d, time.Second) + " s"
	case d.Round(time.Second) < time.Hour:
		return twoUnits(d, time.Minute, "min", time.Second, "s")
	case d.Round(time.Minute) <= 48*time.Hour:
		return twoUnits(d, time.Hour, "h", time.Minute, "min")
	}
	return twoUnits(d, 24*time.Hour, "d", time.Hour, "h")
}

// Elapsed is Duration in whole seconds, for ages. A negative duration counts as 0.
func Elapsed(d time.Duration) string { return Duration(max(0, d).Truncate(time.Second)) }

// Roughly is Elapsed with only its largest unit, for narrow columns: "35 h".
func Roughly(d time.Duration) string { return strings.Join(strings.Fields(Elapsed(d))[:2], " ") }

// Seconds is Duration for a number of seconds.
func Seconds(s float64) string { return Duration(time.Duration(s * float64(time.Second))) }

// Took ends the description of a step with its time, such as " (2.1 s)". It is "" below
// 100 ms, which nobody notices.
func Took(seconds float64) string {
	if seconds < 0.1 {
		return ""
	}
	return " (" + Seconds(seconds) + ")"
}

// oneDecimal returns d in a unit with one decimal, or without if that is 0.
func oneDecimal(d, unit time.Duration) string {
	return strings.TrimSuffix(fmt.Sprintf("%.1f", float64(d)/float64(unit)), ".0")
}

// twoUnits returns d in a large and a small unit, and omits the small one if it is 0.
func twoUnits(d, large time.Duration, largeName string, small time.Duration, smallName string) string {
	d = d.Round(small)
	text := fmt.Sprintf("%d %s", d/large, largeName)
	if rest := d % large / small; rest > 0 {
		text += fmt.Sprintf(" %d %s", rest, smallName)
	}
	return text
}

// Age formats the age of an object exactly as kubectl does: "45s", "5m10s", "3d4h" or "2y81d".
// It is only for Kubernetes objects; other ages use Elapsed.
func Age(d time.Duration) string { return duration.HumanDuration(d) }

// TimeLayout is the layout of [Time].
const TimeLayout = "2006-01-02 15:04:05 MST"

// Time formats a time for people, in the local time zone.
func Time(t time.Time) string { return t.Local().Format(TimeLayout) }

// Count formats a number of things: "1 key", "2 keys", "3 repositories".
func Count(n int, noun string) string {
	if n != 1 {
		if stem, ok := strings.CutSuffix(noun, "y"); ok && stem != "" && !strings.ContainsAny(stem[len(stem)-1:], "aeou") {
			noun = stem + "ie"
		} else if strings.HasSuffix(noun, "s") || strings.HasSuffix(noun, "x") || strings.HasSuffix(noun, "ch") || strings.HasSuffix(noun, "sh") {
			noun += "e"
		}
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

// Times says how often something has happened, such as "once" or "3 times".
func Times(n int) string {
	if n == 1 {
		return "once"
	}
	return Count(n, "time")
}

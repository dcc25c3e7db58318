package etcdlog

import (
	"cmp"
	"strconv"
	"strings"
	"time"
)

// Record is a line that a process has printed, as a container runtime or the journal has stored it.
type Record struct {
	Time   time.Time
	Text   string
	IsPart bool   // the runtime has split a long line, which continues in the next record
	Run    string // systemd's ID of this run of the unit, or ""
}

// unwrap reads a line of CRI, of Docker, or of "journalctl -o json". It returns false for all other lines.
func unwrap(line string) (Record, bool) {
	switch {
	case strings.HasPrefix(line, usualBeginning):
		return Record{}, false
	case strings.HasPrefix(line, `{"log":`):
		return dockerRecord(scanFields(nil, line)), true
	case strings.HasPrefix(line, "{") && strings.Contains(line, `"MESSAGE"`):
		return journalRecord(scanFields(nil, line))
	}
	return criRecord(line)
}

func dockerRecord(f fields) Record {
	const partBytes = 16 << 10 // Fluent Bit uses the same field, but drops the line feed of a whole line
	text, isWhole := strings.CutSuffix(f.text("log"), "\n")
	return Record{Time: parseTime(f.raw("time")), Text: text, IsPart: !isWhole && len(text) >= partBytes}
}

func journalRecord(f fields) (Record, bool) {
	micros, _ := strconv.ParseInt(f.raw("__REALTIME_TIMESTAMP"), 10, 64) // an export can lack it
	r := Record{Time: time.UnixMicro(micros), Text: f.text("MESSAGE"), Run: cmp.Or(f.raw("INVOCATION_ID"), f.raw("_SYSTEMD_INVOCATION_ID"))}
	return r, r.Text != "" // a binary message is not a string
}

// criRecord reads "TIME STREAM TAG TEXT".
func criRecord(line string) (Record, bool) {
	stamp, rest, _ := strings.Cut(line, " ")
	stream, rest, _ := strings.Cut(rest, " ")
	if stream != "stderr" && stream != "stdout" {
		return Record{}, false
	}
	tag, text, _ := strings.Cut(rest, " ")
	return Record{Time: parseTime(stamp), Text: strings.TrimSuffix(text, "\n"), IsPart: tag == "P"}, tag == "P" || tag == "F"
}

package etcdlog

import (
	"cmp"
	"context"
	"io"
	"strings"
	"time"
)

// Lines counts the lines of a log that are not blank.
type Lines struct {
	Understood int64 // messages of an etcd server, also those before Since
	Unknown    int64
	Text       int64 // those of Unknown that are in the text format of etcd 3.4
}

// A Reader turns the log of one member into events. Give it the files of that member, the oldest first.
type Reader struct {
	Since time.Time   // earlier events are skipped
	Visit func(Event) // is called for each message of etcd, in the order of the log
	// VisitEarlier, if set, is called for the last events before Since, however old they are.
	VisitEarlier func(Event)
	// VisitLine, if set, is called for each line since then, before Visit.
	VisitLine func(*Line)
	// VisitText, if set, is called for each line as it is, whatever its time. isOfEtcd means that a message of etcd begins in it.
	VisitText func(number int64, line string, isOfEtcd bool)
	// HasTextEvents makes the text format of etcd 3.4 give events for its slow syncs. Their times have an unknown zone.
	HasTextEvents bool
	Lines         Lines

	parser    parser
	samplers  [Trace + 1]sampler
	lifecycle lifecycle
	leaders   leaders
	previous  time.Time // of the last message
	lead      int64     // how many more messages were newer than the one before them than were older
	line      Line      // the one that is visited
	// repeatsUntil is the end of the earlier files, if this one may be a copy of them. isRepeating means that it is so far.
	repeatsUntil time.Time
	isRepeating  bool
	isRest       bool // the next line continues one that the container runtime has split
}

// Read reads a log to its end. The log can be compressed with gzip, and in UTF-8 or UTF-16.
func (r *Reader) Read(ctx context.Context, log io.Reader) error {
	in, err := decoded(log)
	if err != nil {
		return err
	}
	r.line.Number = 0
	return eachLine(ctx, in, r.readLine)
}

// SkipRepeats ignores the lines of the next file that are not newer than the files so far. A bundle can have the same
// messages twice, such as from the file of a pod and from kubectl.
func (r *Reader) SkipRepeats() { r.repeatsUntil, r.isRepeating = r.previous, false }

// IsReversed reports whether the log has its newest messages first. Its elections and restarts are then misread.
func (r *Reader) IsReversed() bool {
	const chance = 3 // the messages of two goroutines can overtake each other
	return r.lead < -chance
}

func (r *Reader) readLine(line string) {
	r.line.Number++
	line = strings.TrimSpace(line)
	if line == "" {
		return
	}
	isRest := r.isRest
	record, isWrapped := unwrap(line)
	r.isRest = record.IsPart
	if isWrapped {
		line = record.Text
	}
	if isRest { // it can begin inside a key, so nothing in it is reliable
		return
	}
	m := r.parser.find(line)
	if m.Time.IsZero() || m.isOfClient() {
		r.Lines.Unknown++
		r.visitText(line, r.VisitLine != nil && m.Time.IsZero() && r.readPlain(line, record.Time))
		return
	}
	r.visitText(line, true)
	if r.isRepeated(m.Time) {
		return
	}
	r.Lines.Understood++
	if !r.previous.IsZero() {
		r.lead += int64(m.Time.Compare(r.previous))
	}
	r.previous = m.Time
	e := eventOf(&m)
	isAdmitted := r.lifecycle.admits(e.Kind, m.fields)
	if r.VisitLine != nil && (!r.lifecycle.isTemporary || m.fatalText() != "") { // damage shows in the temporary server
		r.visitLine(Line{Message: m})
	}
	if !isAdmitted {
		return
	}
	if e.Kind == Start {
		r.leaders.start(m.fields)
	}
	if e.Kind == Other {
		e = r.leaders.observe(m)
	}
	if e.Kind == SlowApply || e.Kind == SlowCall || (e.Kind == Trace && m.Text == "trace") { // in older versions, each trace has its own text
		e.IsSampled = r.samplers[e.Kind].reachesLimit(m.Time)
	}
	e.IsAlone = r.leaders.isAlone
	e.Time = m.Time
	if !e.Time.Before(r.Since) {
		r.Visit(e)
	} else if r.VisitEarlier != nil {
		r.VisitEarlier(e)
	}
}

// readPlain visits a line that is neither in JSON nor in the console format, and reports whether it is in the text format.
func (r *Reader) readPlain(line string, at time.Time) bool {
	l := r.parser.plainLine(line, at, r.Lines.Understood > 0)
	r.visitLine(l)
	if !l.IsText {
		return false
	}
	r.Lines.Text++
	if r.HasTextEvents && !l.Time.IsZero() {
		e := Event{Time: l.Time}
		if took, isSync := strings.CutPrefix(l.Field("error"), "sync duration of "); isSync {
			took, _, _ = strings.Cut(took, ",")
			e.Kind, e.Took = SlowSync, parseDuration(took)
		}
		r.Visit(e)
	}
	return true
}

func (r *Reader) visitText(line string, isOfEtcd bool) {
	if r.VisitText != nil {
		r.VisitText(r.line.Number, line, isOfEtcd)
	}
}

// isRepeated reports whether an earlier file had the line. A line without a time belongs to the one before it.
func (r *Reader) isRepeated(at time.Time) bool {
	if !r.repeatsUntil.IsZero() && !at.IsZero() {
		r.isRepeating = !at.After(r.repeatsUntil)
	}
	return r.isRepeating
}

func (r *Reader) visitLine(l Line) {
	l.Number = r.line.Number
	r.line = l
	at := l.Time
	if l.IsText { // its time cannot be compared with others
		at = time.Time{}
	}
	isEarly := cmp.Or(at, r.previous, r.Since).Before(r.Since)
	if !isEarly && !r.isRepeated(at) {
		r.VisitLine(&r.line)
	}
}

package output

import (
	"io"
	"strings"
)

// Tone is the meaning of a colour.
type Tone int

// The tones, with their colours. A neutral word has the colour of other text.
const (
	Neutral Tone = iota
	Good         // green
	Warning      // yellow
	Bad          // red
	Advised      // cyan, for what a person can type: commands, flags and names of fields
	Strong       // bold, for headings
	Faint        // for remarks
)

// ToneOf returns the tone of a verdict or a state, such as "healthy" or "no answer".
// Case and surrounding spaces do not matter. An unknown state is neutral.
func ToneOf(state string) Tone {
	switch strings.ToLower(strings.TrimSpace(state)) {
	case "ok", "healthy", "good", "ready", "equal", "started", "current", "current-provider", "encrypted", "true",
		"running", "succeeded", "completed", "active", "bound": // of Kubernetes
		return Good
	case "warning", "degraded", "unknown", "not checked", "unstarted", "stale", "plain-as-configured", "without quorum",
		"pending", "terminating", "containercreating", "podinitializing":
		return Warning
	case "critical", "unhealthy", "bad", "not ready", "no answer", "differ", "failed", "damaged", "plain", "slow", "not met",
		"gap", "nospace", "corrupt", "false",
		"error", "evicted", "oomkilled", "notready", "lost", "crashloopbackoff", "imagepullbackoff", "errimagepull",
		"invalidimagename", "createcontainerconfigerror", "createcontainererror", "runcontainererror":
		return Bad
	}
	return Neutral
}

// ToneOfChange returns the tone of what happens to a key, an object or a backup.
func ToneOfChange(change string) Tone {
	switch strings.TrimSpace(change) {
	case "added", "created", "keep":
		return Good
	case "changed", "updated", "modified":
		return Warning
	case "removed", "deleted", "would delete":
		return Bad
	}
	return Neutral
}

// Colored returns a writer like w that shows colours.
func Colored(w io.Writer) io.Writer {
	s := screenOf(w)
	s.Writer, s.colors = w, true
	return s
}

// State writes a verdict or a state in its colour, if w shows colours. All views use it.
func State(w io.Writer, state string) { Paint(w, ToneOf(state), state) }

// Paint writes text in the colour of a tone, if w shows colours.
func Paint(w io.Writer, tone Tone, text string) {
	if tone == Neutral || text == "" || !screenOf(w).colors {
		_, _ = io.WriteString(w, text)
		return
	}
	Raw(w, tone.sequence())
	_, _ = io.WriteString(w, text)
	Raw(w, "\x1b[0m")
}

// sequence returns the control sequence that starts the colour.
func (t Tone) sequence() string {
	switch t {
	case Good:
		return "\x1b[32m"
	case Warning:
		return "\x1b[33m"
	case Bad:
		return "\x1b[31m"
	case Advised:
		return "\x1b[36m"
	case Strong:
		return "\x1b[1m"
	case Faint:
		return "\x1b[2m"
	case Neutral:
	}
	return "\x1b[39m"
}

// leadingState returns the verdict or severity at the beginning of a line, or "".
func leadingState(line string) string {
	end := strings.IndexAny(line, " :")
	if end < 0 {
		end = len(line)
	}
	if strings.HasPrefix(line, "NOT READY") {
		end = len("NOT READY")
	}
	if ToneOf(line[:end]) == Neutral {
		return ""
	}
	return line[:end]
}

// toneOfCell returns the tone of a cell in the column with this title.
func toneOfCell(title, cell string) Tone {
	title, cell = strings.ToLower(title), strings.TrimSpace(cell)
	switch {
	case title == "role" && cell == "leader", title == "is leader" && cell == "true":
		return Strong
	case title == "verified" && cell == "never":
		return Warning
	}
	switch title {
	case "status", "state", "result", "verdict", "severity", "health", "ok", "alarm", "role":
		return ToneOf(cell)
	case "change", "action":
		return ToneOfChange(cell)
	}
	return Neutral
}

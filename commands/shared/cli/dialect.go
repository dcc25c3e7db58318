package cli

// Dialect selects the behaviour of a command where etcdkit and upstream differ.
// docs/reference/differences.md lists the differences.
type Dialect int

const (
	// Native is etcdkit under its own name.
	Native Dialect = iota
	// Upstream is etcdctl or etcdutl: the same bytes, messages and exit codes.
	Upstream
)

// RefusesEarly reports whether a format that a command cannot show is refused
// before anything is sent. Upstream executes the request first.
func (d Dialect) RefusesEarly() bool { return d == Native }

// DiagnosesConnections reports whether a failed connection is explained within a
// second. Upstream retries until its timeout.
func (d Dialect) DiagnosesConnections() bool { return d == Native }

// IgnoresExtraArguments reports whether surplus arguments are ignored. In the native
// dialect they are usage errors.
func (d Dialect) IgnoresExtraArguments() bool { return d == Upstream }

// PausesBeforeRangeDelete reports whether del waits for two seconds when the
// range's end is an argument. The native dialect asks before risky deletions.
func (d Dialect) PausesBeforeRangeDelete() bool { return d == Upstream }

// AddsLearners reports whether a new member is a learner by default. Upstream adds a
// voting member, which can cost quorum.
func (d Dialect) AddsLearners() bool { return d == Native }

// FitsTables reports whether tables are fitted to the width of the terminal.
func (d Dialect) FitsTables() bool { return d == Native }

// GuardsTerminals reports whether text from outside is made printable. Upstream prints
// it unchanged.
func (d Dialect) GuardsTerminals() bool { return d == Native }

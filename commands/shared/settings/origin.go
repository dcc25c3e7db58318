package settings

// A Source is a kind of place from which settings come.
type Source byte

// The sources of a setting, in rising order of precedence.
const (
	FromDefault Source = iota
	FromFile           // a context or a repository of the configuration file
	FromVariable
	FromFlag
)

// An Origin says where the value of a setting came from.
type Origin struct {
	Source   Source
	Variable string // its name, for FromVariable
}

// String returns the origin as config view shows it.
func (o Origin) String() string {
	return [...]string{FromDefault: "default", FromFlag: "flag", FromVariable: "variable " + o.Variable, FromFile: "configuration file"}[o.Source]
}

// Origin returns where the value of a flag came from. Call Fill first.
func (f *Flags) Origin(flag string) Origin {
	if origin, ok := f.flagOrigins[flag]; ok {
		return origin
	}
	return f.origins[flag]
}

// Typed reports whether a flag is on the command line. Call Fill first.
func (f *Flags) Typed(flag string) bool { return f.Origin(flag).Source == FromFlag }

// Variable returns the name of the variable that has set a flag, or "". Call Fill first.
func (f *Flags) Variable(flag string) string { return f.Origin(flag).Variable }

// IsTypedOn reports whether the command line turns on a flag that needs no value. Call Fill first.
func (f *Flags) IsTypedOn(flag string) bool {
	return f.Typed(flag) && f.filled.Lookup(flag).Value.String() == "true"
}

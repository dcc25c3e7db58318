package hint

import "fmt"

// A Remark is a note or a warning that a function returns for its command to print.
type Remark struct {
	Text      string
	IsWarning bool
}

// Remarks are in the order in which they were made.
type Remarks []Remark

// Note adds a note.
func (r *Remarks) Note(format string, args ...any) {
	*r = append(*r, Remark{Text: fmt.Sprintf(format, args...)})
}

// Warn adds a warning.
func (r *Remarks) Warn(format string, args ...any) {
	*r = append(*r, Remark{Text: fmt.Sprintf(format, args...), IsWarning: true})
}

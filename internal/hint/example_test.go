package hint_test

import (
	"errors"
	"fmt"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// Attach the hint where the cause is known. Callers can wrap the error, but they cannot replace
// the hint.
func ExampleWith() {
	err := hint.With(errors.New("the target is not empty"), "add --move-aside, or use another directory")
	err = fmt.Errorf("restore backup.db: %w", err)
	err = hint.With(err, "read the manual")
	fmt.Println("error:", err)
	fmt.Println("hint:", hint.Of(err))
	// Output:
	// error: restore backup.db: the target is not empty
	// hint: add --move-aside, or use another directory
}

// A hint is a command that the user can paste, whatever the values contain.
func ExampleShellLine() {
	fmt.Println(hint.ShellLine("etcdkit", "get", "my key; rm -r /"))
	// Output: etcdkit get 'my key; rm -r /'
}

package cli

import (
	"testing"

	"github.com/creack/pty"
	"golang.org/x/sys/unix"
)

// Linux passes typed keys to the terminal in the background, so the last ones can still be on their way when a prompt ends.
func TestAPromptDiscardsKeysThatAreStillOnTheirWay(t *testing.T) {
	t.Parallel()
	keyboard, terminal, err := pty.Open()
	if err != nil {
		t.Fatal(err)
	}
	defer keyboard.Close()
	defer terminal.Close()
	for range 200 {
		restore := keepSettings(terminal)
		settings, err := unix.IoctlGetTermios(int(terminal.Fd()), getTermios)
		if err != nil {
			t.Fatal(err)
		}
		settings.Lflag &^= unix.ECHO
		setInForeground(terminal, settings)
		_, _ = keyboard.WriteString("hunter") // the read shows a failure
		restore()
		_, _ = keyboard.WriteString("\r")
		if line, err := readLine(terminal); line != "" || err != nil {
			t.Fatalf("the shell got %q, %v", line, err)
		}
	}
}

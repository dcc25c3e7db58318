//go:build !windows

package cli

import (
	"context"
	"os"
	"os/exec"
	"runtime/debug"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// rescueScript saves the settings of the terminal on descriptor 3, and waits for the first line of a crash
// report or for the end of the process. It repeats that line, which disappears with the page.
// The user's shell may own the terminal again by then. Only settings that are still raw are restored, because those of
// a line editor must stay.
const rescueScript = `trap '' HUP INT QUIT TERM TTOU
settings=$(stty -g <&3)
echo ready
read -r cause
case $(stty -a <&3) in *-opost*) stty "$settings" <&3 ;; esac
printf '%s%s\n' "$1" "$cause" >&3
while read -r _; do :; done`

// startRescue starts a shell that restores the terminal if this process dies before stop. The process cannot
// do that itself: Go runs no code after a fatal error, SIGKILL, or a panic in the goroutine of a library.
// Without a shell, as in a minimal container, startRescue does nothing.
func (t terminal) startRescue() (stop func()) {
	ours, theirs, err := crashSockets()
	if err != nil {
		return func() {}
	}
	shell := exec.CommandContext(context.Background(), "/bin/sh", "-c", rescueScript, "restore-terminal", closePage)
	shell.Env = []string{"PATH=/usr/bin:/bin"}
	shell.Stdin, shell.Stdout, shell.ExtraFiles = theirs, theirs, []*os.File{t.File}
	err = shell.Start()
	_ = theirs.Close()
	if err != nil {
		_ = ours.Close()
		return func() {}
	}
	_, _ = readLine(ours) // waits until the settings are saved
	_ = debug.SetCrashOutput(ours, debug.CrashOptions{})
	return sync.OnceFunc(func() {
		_ = shell.Process.Kill()
		_ = shell.Wait()
		_ = debug.SetCrashOutput(nil, debug.CrashOptions{})
		_ = ours.Close()
	})
}

// crashSockets returns a connection with very small buffers. A crash report therefore waits while the terminal
// is restored, and its stack traces and the user's next prompt appear on the main screen.
func crashSockets() (ours, theirs *os.File, err error) {
	const bufferBytes = 64 // the kernel may round it up
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		return nil, nil, err
	}
	for _, fd := range pair {
		unix.CloseOnExec(fd)
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_SNDBUF, bufferBytes)
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, bufferBytes)
	}
	return os.NewFile(uintptr(pair[0]), "crash report"), os.NewFile(uintptr(pair[1]), "crash report"), nil
}

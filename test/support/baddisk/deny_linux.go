package baddisk

import (
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Denying calls fn on a thread whose system calls with these numbers fail with EPERM, as on a share without hard links or
// modes. The goroutines that fn starts are not affected.
func Denying(t *testing.T, fn func() error, calls ...uint32) (err error) {
	t.Helper()
	program := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}} // the number of the system call
	for _, call := range calls {
		program = append(program,
			unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: call, Jf: 1},
			unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM)})
	}
	program = append(program, unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW})
	filter := unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]}
	refused := make(chan error)
	go func() {
		defer close(refused)
		runtime.LockOSThread()                               // the filter cannot be removed, so its thread must end with this goroutine
		_ = unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) // without it, the next call fails
		if _, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, 0, uintptr(unsafe.Pointer(&filter))); errno != 0 {
			refused <- errno
			return
		}
		err = fn()
	}()
	if err := <-refused; err != nil {
		t.Skipf("needs a filter of system calls: %v", err)
	}
	return err
}

package baddisk

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"sync/atomic"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// RunWithFailedSync runs a command, and answers its first fsync of a file whose path matches with EIO. All later ones
// succeed, as after a failed write on a real disk: Linux reports that error only once.
//
// The test fails if the command syncs no such file. It needs no privilege.
func RunWithFailedSync(t *testing.T, cmd *exec.Cmd, path *regexp.Regexp) error {
	t.Helper()
	listener, err := startWatched(cmd)
	if listener < 0 {
		t.Skipf("needs seccomp with notifications: %v", err)
	}
	defer unix.Close(listener)
	if err != nil {
		t.Fatal(err)
	}
	var hasEnded atomic.Bool
	result := make(chan error, 1)
	go func() {
		result <- cmd.Wait()
		hasEnded.Store(true)
	}()
	hasFailed := false
	for !hasEnded.Load() {
		call, ok := nextSync(listener)
		if !ok {
			continue
		}
		reply := syncReply{id: call.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
		fails := !hasFailed && path.MatchString(call.path())
		if fails {
			reply = syncReply{id: call.id, errno: -int32(unix.EIO)}
		}
		// If a signal has interrupted the call, the reply is refused, and the call comes again.
		if ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&reply)) == nil && fails {
			hasFailed = true
		}
	}
	if !hasFailed {
		t.Errorf("%s has synced no file that matches %s", cmd, path)
	}
	return <-result
}

// startWatched starts a command whose calls of fsync wait for a reply at the listener. That is -1 if the kernel refuses.
func startWatched(cmd *exec.Cmd) (listener int, err error) {
	program := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_FSYNC, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_USER_NOTIF},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	filter := unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]}
	started := make(chan struct{})
	go func() {
		defer close(started)
		runtime.LockOSThread() // the filter cannot be removed, so its thread must end with this goroutine
		listener = -1
		if err = unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
			return
		}
		fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER, uintptr(unsafe.Pointer(&filter)))
		if errno != 0 {
			err = errno
			return
		}
		listener, err = int(fd), cmd.Start()
	}()
	<-started
	return listener, err
}

// syncCall is the kernel's struct seccomp_notif.
type syncCall struct {
	id     uint64
	thread uint32
	_      [20]byte // its flags, and the number, the architecture and the address of the call
	args   [6]uint64
}

// syncReply is the kernel's struct seccomp_notif_resp.
type syncReply struct {
	id    uint64
	_     int64 // the result
	errno int32
	flags uint32
}

// nextSync waits a moment for a call.
func nextSync(listener int) (call syncCall, ok bool) {
	const milliseconds = 20
	waiting := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}
	if _, err := unix.Poll(waiting, milliseconds); err != nil || waiting[0].Revents&unix.POLLIN == 0 {
		return call, false
	}
	err := ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&call))
	return call, err == nil
}

// path returns the file that a call syncs, or "" if its thread has ended.
func (c syncCall) path() string {
	path, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/%d", c.thread, c.args[0]))
	return path
}

func ioctl(fd int, request uintptr, argument unsafe.Pointer) error {
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), request, uintptr(argument)); errno != 0 {
		return errno
	}
	return nil
}

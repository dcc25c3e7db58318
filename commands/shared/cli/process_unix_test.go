//go:build !windows

package cli_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
)

// asProgram names what the test program does instead of running tests.
const asProgram = "ETCDKIT_TEST_CLI"

func TestMain(m *testing.M) {
	if do := programs[os.Getenv(asProgram)]; do != nil {
		do(cli.System())
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// programs are small programs that react to signals. Each prints a line when it is ready.
var programs = map[string]func(env *cli.Env){
	"ends at a signal": func(env *cli.Env) {
		ctx, _ := env.EndOn(context.Background())
		fmt.Println("ready")
		<-ctx.Done()
		fmt.Println(context.Cause(ctx))
	},
	"hangs at its end": func(env *cli.Env) {
		ctx, _ := env.EndOn(context.Background())
		fmt.Println("ready")
		<-ctx.Done()
		fmt.Println(context.Cause(ctx))
		time.Sleep(time.Hour)
	},
	"no longer waits": func(env *cli.Env) {
		_, stop := env.EndOn(context.Background())
		stop()
		fmt.Println("ready")
		time.Sleep(time.Hour)
	},
	"writes to a broken pipe": func(env *cli.Env) {
		env.EndOn(context.Background())
		fmt.Println("ready")
		_, _ = io.ReadAll(os.Stdin) // until the reader has gone
		_, err := fmt.Println("more")
		fmt.Fprintln(os.Stderr, errors.Is(err, syscall.EPIPE))
	},
	"describes its terminal": func(env *cli.Env) {
		fmt.Printf("progress %t, editor %t, width %d\n", env.Live, env.Editor != nil, env.Width)
	},
	"crashes on its page": func(env *cli.Env) {
		page, err := env.OpenFullScreen()
		if err != nil {
			panic(err)
		}
		defer page.Close()
		if number, err := strconv.Atoi(os.Args[1]); err == nil {
			_ = syscall.Kill(os.Getpid(), syscall.Signal(number))
		} else {
			go func() { panic(os.Args[1]) }()
		}
		time.Sleep(time.Hour)
	},
	"asks for a password": func(env *cli.Env) {
		password, err := env.PromptPassword("Password: ")
		fmt.Printf("got %q, %v\n", password, err)
	},
}

// start starts a program, and waits until it is ready.
func start(t *testing.T, cmd *exec.Cmd, program string) *bufio.Reader {
	t.Helper()
	cmd.Env = append(os.Environ(), asProgram+"="+program)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	lines := bufio.NewReader(out)
	if line, err := lines.ReadString('\n'); line != "ready\n" {
		t.Fatalf("got %q, %v; want it ready", line, err)
	}
	return lines
}

func send(t *testing.T, cmd *exec.Cmd, s syscall.Signal) {
	t.Helper()
	if err := cmd.Process.Signal(s); err != nil {
		t.Fatal(err)
	}
}

// A dropped session ends a program, unless nohup(1) has started it.
func TestADroppedSessionEndsAProgramWithoutNohup(t *testing.T) {
	t.Parallel()
	hangup := make(chan os.Signal, 1)
	signal.Notify(hangup, syscall.SIGHUP) // else programs inherit it if nohup(1) has started the tests
	defer signal.Stop(hangup)
	for shell, want := range map[string]syscall.Signal{
		`exec "$0"`:                syscall.SIGHUP,
		`trap "" HUP && exec "$0"`: syscall.SIGTERM,
	} {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", shell, os.Args[0])
		lines := start(t, cmd, "ends at a signal")
		send(t, cmd, syscall.SIGHUP)
		if want != syscall.SIGHUP {
			send(t, cmd, syscall.SIGTERM)
		}
		if line, err := lines.ReadString('\n'); !strings.Contains(line, want.String()) {
			t.Errorf("%s: %q, %v; want the end by %q", shell, line, err, want)
		}
	}
}

// The first signal asks a program to end. If it hangs, a later one kills it.
func TestALaterSignalKills(t *testing.T) {
	t.Parallel()
	for _, program := range []string{"hangs at its end", "no longer waits"} {
		cmd := exec.CommandContext(t.Context(), os.Args[0])
		lines := start(t, cmd, program)
		send(t, cmd, syscall.SIGTERM)
		if program == "hangs at its end" {
			if line, err := lines.ReadString('\n'); !strings.Contains(line, syscall.SIGTERM.String()) {
				t.Errorf("%q, %v; want the signal", line, err)
			}
			send(t, cmd, syscall.SIGTERM) // timeout(1) repeats its signal at once
		}
		ended := make(chan error, 1)
		go func() { ended <- cmd.Wait() }()
		for tries, waiting := 0, true; waiting; tries++ {
			select {
			case err := <-ended:
				waiting = false
				if status, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); !ok || status.Signal() != syscall.SIGTERM {
					t.Errorf("%s: %v, want it killed by the signal", program, err)
				}
			case <-time.After(100 * time.Millisecond):
				if tries == 600 {
					t.Fatalf("%s: it survives all signals", program)
				}
				_ = cmd.Process.Signal(syscall.SIGTERM) // it may just have ended
			}
		}
	}
}

// A reader that goes away, such as head(1), must not kill a program that uploads.
func TestABrokenPipeIsAnError(t *testing.T) {
	t.Parallel()
	cmd := exec.CommandContext(t.Context(), os.Args[0])
	var errs strings.Builder
	cmd.Stderr = &errs
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, theirs, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stdout, cmd.Env = theirs, append(os.Environ(), asProgram+"=writes to a broken pipe")
	if err := errors.Join(cmd.Start(), theirs.Close()); err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	if err := errors.Join(err, out.Close(), in.Close()); err != nil {
		t.Fatalf("%q, %v", line, err)
	}
	if err := cmd.Wait(); err != nil || errs.String() != "true\n" {
		t.Errorf("%v, %q; want an error about the pipe and a clean end", err, errs.String())
	}
}

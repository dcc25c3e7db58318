// Command build builds upstream programs and prints where they are, one
// program and its path a line: all of them, or those named. On standard error, it
// shows what it does.
//
//	go run ./test/support/reference/build [-newest] [PROGRAM...]
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"golang.org/x/term"

	"github.com/etcdkit/etcdkit/test/support/reference"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	newest := flag.Bool("newest", false, "leave out the older versions of etcd")
	flag.Parse()
	programs := reference.All()
	if *newest {
		programs = reference.Newest()
	}
	if flag.NArg() > 0 {
		programs = nil
		for _, arg := range flag.Args() {
			programs = append(programs, reference.Program(arg))
		}
	}
	for _, p := range programs {
		m := &meter{program: p, start: time.Now(), live: term.IsTerminal(int(os.Stderr.Fd()))}
		path, err := reference.BuildWith(ctx, p, m.step)
		m.done()
		if err != nil {
			fmt.Fprintln(os.Stderr, "reference:", err)
			os.Exit(1)
		}
		fmt.Println(p, path)
	}
}

// A meter shows how far the build of a program is.
type meter struct {
	program      reference.Program
	start, shown time.Time
	live         bool // standard error is a terminal, so the line can be replaced
	compiled     int
}

func (m *meter) step(line string) {
	if !strings.HasPrefix(line, "go: ") {
		m.compiled++
	}
	interval := 5 * time.Second // for a file
	if m.live {
		interval = time.Second / 10
	}
	if time.Since(m.shown) < interval {
		return
	}
	m.shown = time.Now()
	begin, end := "", "\n"
	if m.live {
		begin, end = "\r\x1b[K", ""
	}
	fmt.Fprintf(os.Stderr, "%sbuilding %s: %d packages compiled%s", begin, m.program, m.compiled, end)
}

func (m *meter) done() {
	if m.live && !m.shown.IsZero() {
		fmt.Fprint(os.Stderr, "\r\x1b[K")
	}
	if took := time.Since(m.start); took > time.Second {
		fmt.Fprintf(os.Stderr, "built %s in %s\n", m.program, took.Round(time.Second))
	}
}

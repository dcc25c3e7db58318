package screen

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/output/progress"
)

// driver presses keys in a session. It needs the clock of synctest.
type driver struct {
	*session
	t     *testing.T
	ran   []string
	rows  int
	pause time.Duration // after each key
}

func drive(t *testing.T, command func(ctx context.Context, terminal cli.Terminal) int) *driver {
	d := &driver{t: t, rows: 24, pause: readingTime, session: &session{Program: &Program{}, display: newDisplay(nil, nil, 0), stop: func() {}, fresh: threeMembers()}}
	d.display.ctx, d.fresh.Tick.Cluster.ID = t.Context(), 0xc1
	d.source.Run = func(ctx context.Context, args []string, clusterID string, terminal cli.Terminal, _ int) int {
		d.ran = append(d.ran, clusterID+" "+strings.Join(args, " "))
		return command(ctx, terminal)
	}
	d.send("")
	return d
}

// send types keys in one piece, and returns the screen after the command has reacted.
func (d *driver) send(keys string) (screen string, quit bool) {
	for _, key := range keysIn(keys) {
		quit = quit || d.press(d.t.Context(), key)
	}
	synctest.Wait()
	d.watchJob(time.Now())
	d.draw(d.t.Context(), 80, d.rows)
	d.tick(time.Now(), true)
	time.Sleep(d.pause)
	lines, _ := drawScreen(d.shown, d.view, d.Screen)
	return strings.Join(lines, "\n"), quit
}

func (d *driver) shows(keys, want string) string {
	d.t.Helper()
	screen, quit := d.send(keys)
	if quit || !strings.Contains(screen, want) {
		d.t.Fatalf("after %q: quit: %t, want %q in\n%s", keys, quit, want, screen)
	}
	return screen
}

func succeeds(_ context.Context, terminal cli.Terminal) int {
	fmt.Fprintln(terminal, "omit --dry-run to run this plan")
	return 0
}

// A y counts only after its question has been on the screen for a moment, so a key changes only what the user has seen.
func TestAChangeNeedsAYAfterItsQuestion(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := drive(t, succeeds)
		d.pause = readingTime / 4
		d.shows(up+"Dy", "Run this command?")   // pasted
		d.shows("y", "Read the question first") // typed as a word
		d.pause = readingTime
		d.shows("\r", "Press y to run the command")
		d.shows("n", "Canceled")
		d.shows("D", "member control-3 of cluster 00000000000000c1")
		if d.ran != nil {
			t.Fatalf("ran %q", d.ran)
		}
		d.fresh.Tick.Cluster.ID = 0xc2 // another cluster answers before the user does
		d.shows("y", "done in")
		if fmt.Sprint(d.ran) != "[00000000000000c1 defrag-all --members 00000000000000a3]" {
			t.Errorf("ran %q", d.ran)
		}
		d.shows("\x1b", "1 Overview")
	})
}

func TestOnlyASuccessfulPlanCanBeRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		code, conclusion := 0, "nothing to do"
		d := drive(t, func(_ context.Context, terminal cli.Terminal) int {
			fmt.Fprintln(terminal, conclusion)
			return code
		})
		d.shows("D", "done in")
		d.shows("r", "Press Esc to go back")
		d.shows("\r", "1 Overview")
		code, conclusion = 5, "omit --dry-run to run this plan"
		d.shows("D", "ended with exit code 5")
		d.shows("r", "Press Esc to go back")
		code = 0
		d.shows("\rR", "done in") // member replace
		d.shows("r", "Press Esc to go back")
		d.shows("\rD", "r run this plan")
		d.shows("r", "Run this command?")
		d.shows("y", "done in")
		if d.ran[len(d.ran)-1] != "00000000000000c1 defrag-all" {
			t.Errorf("ran %q", d.ran)
		}
	})
}

func TestAReadOnlyViewChangesNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := drive(t, succeeds)
		d.view.readOnly = true
		d.shows("D", "done in")
		d.shows("r", "Press Esc to go back")
		for _, keys := range []string{"\rB", up + "D", "L"} {
			d.shows(keys, "This view is read-only")
		}
		d.shows("a\r", "top does not run this command")
		if len(d.ran) != 1 {
			t.Errorf("ran %q", d.ran)
		}
	})
}

func TestTheViewWaitsForItsCommand(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		step := make(chan struct{})
		d := drive(t, func(ctx context.Context, terminal cli.Terminal) int {
			<-ctx.Done()
			<-step
			fmt.Fprintln(terminal, context.Cause(ctx))
			return 130
		})
		d.shows("B", "Run this command?")
		for _, keys := range []string{"y", "q", "\x1b", "2", "c"} {
			d.shows(keys, "running for")
		}
		d.shows("\x03\x03", "stopping")
		time.Sleep(cli.RepeatGrace)
		if _, quit := d.send("\x03"); !quit {
			t.Fatal("another Ctrl-C does not quit")
		}
		var after strings.Builder
		time.AfterFunc(time.Minute, func() { close(step) })
		d.end()
		if code := d.Finish(&after); code != 130 || !strings.Contains(after.String(), "interrupted by signal") {
			t.Errorf("got %q", after.String())
		}
	})
}

func TestACommandAsksInTheView(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		typed := make(chan struct{})
		d := drive(t, func(_ context.Context, terminal cli.Terminal) int {
			<-typed
			env := &cli.Env{TTY: func() (cli.Terminal, error) { return terminal, nil }}
			yes, _ := env.Ask("Continue?")
			password, _ := env.AskPassword("Password: ")
			fmt.Fprintln(terminal, yes, password == "q/hunter")
			return 0
		})
		d.shows("Hy", "running for")
		close(typed)
		d.shows("", "Continue? [y/N] _") // the y was too early
		d.shows("yes", "Continue? [y/N] yes_")
		d.shows("\r", "Password: _")
		for _, step := range [][2]string{{"q/hunter", "Password: _"}, {"\r", "true true"}} {
			if strings.Contains(d.shows(step[0], step[1]), "hunter") {
				t.Error("the password is shown")
			}
		}
	})
}

func TestTheOutputOfACommandCannotControlTheTerminal(t *testing.T) {
	t.Parallel()
	c := &console{}
	fmt.Fprint(c, "a \x1b[2J\x1b[8mb\n\x1b[?7l"+progress.EraseLine+"10%\x1b[?7h", progress.EraseLine+"20%\x1b[?7h")
	fmt.Fprint(c, "\x1b[32mok\x1b[0m 0123456789界\n")
	var got []string
	for _, l := range c.lines(14) {
		got = append(got, l.render(Screen{Colour: true}))
	}
	if want := `["a \\x1b[2Jb" "\x1b[32mok\x1b[m 0123456789" "界"]`; fmt.Sprintf("%q", got) != want {
		t.Errorf("got %q, want %s", got, want)
	}
	for range 3 {
		fmt.Fprint(c, strings.Repeat("x\n", maxOutput/3))
	}
	if first := c.lines(80)[0].plain(); len(c.written) > maxOutput || !strings.Contains(first, "dropped") {
		t.Errorf("kept %d bytes; the first line is %q", len(c.written), first)
	}
}

func TestWhichCommandsTheViewRuns(t *testing.T) {
	t.Parallel()
	for command, want := range map[string]string{
		"--context=a health": "reads", "health --watch": "", "top": "", "disk check --gentle": "", "member remove a2": "", "alarm disarm": "",
		"check consistency && etcdkit alarm disarm": "", "member add NAME --peer-urls URL": "", "'--config=a b' defrag-all --dry-run": "reads",
		"member replace a2 --name m --peer-urls u": "", "member replace a2 --name m --peer-urls u --dry-run": "reads",
		"member replace a2 --peer-urls u --name --dry-run": "", "alarm recover": "changes", "snapshot save b/": "changes", "snapshot save": "", "get a": "asks",
	} {
		r, ok := runnableOf("etcdkit " + command)
		got := map[[3]bool]string{{true, false, false}: "reads", {true, true, false}: "asks", {true, true, true}: "changes"}[[3]bool{ok, r.effect != "", r.changes}]
		if got != want {
			t.Errorf("%s: got %q, want %q", command, got, want)
		}
	}
}

func TestACommandInTheTextOfANextStepIsNotTrusted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := drive(t, succeeds)
		d.fresh.Tick.Problems[0].Next = "start m3\n  etcdkit --endpoints=evil:1 db du\n  etcdkit alarm recover --dry-run"
		d.shows("a\r", "done in")
		d.shows("\ra"+up+"\r", "top does not run this command")
		if fmt.Sprint(d.ran) != "[00000000000000c1 alarm recover --dry-run]" {
			t.Errorf("ran %q", d.ran)
		}
	})
}

func TestAQuestionThatDoesNotFitCannotBeAnswered(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := drive(t, succeeds)
		d.rows = 6
		d.shows("B", "Run this command?")
		d.shows("y", "Read the question first")
		d.shows("G", "Press y to run it")
		d.shows("y", "done in")
	})
}

func TestOverASlowLinkAYMustComeLater(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := drive(t, succeeds)
		d.Bandwidth, d.view.job = DefaultBandwidth, &job{drawn: time.Now().Add(-readingTime)}
		d.confirm(t.Context(), "y")
		if d.view.job.isRunning() {
			t.Error("the command runs before the user can have seen its question")
		}
	})
}

func TestABackupCanGoToAnotherFolder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := drive(t, succeeds)
		d.fresh.Repository, d.source.PreviousBackup = LocalRepository, func(string) string { return "/old" }
		d.shows("", "B backup")
		d.shows("B", "/old; press f")
		d.shows("f", "directory: /old_")
		d.Home = "/home/me"
		d.shows("\x15~/typo\r", "to /home/me/typo/")
		d.shows("f\x15-my yard\ry", "Read the question first")
		d.shows("y", "done in")
		if !slices.Equal(d.ran, []string{"00000000000000c1 snapshot save ./-my yard/"}) {
			t.Errorf("ran %q", d.ran)
		}
	})
}

func TestANoticeEndsWhenTheVerdictChanges(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := drive(t, succeeds)
		d.fresh.Tick = lost().Tick
		d.send("")
		d.shows("U", "U needs a cluster with quorum")
		d.unfollow = func() {}
		d.receive(func(data *Data) { data.Tick = threeMembers().Tick })
		d.shows("", "q quit")
	})
}

package screen

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Run runs etcdkit with these arguments, and returns its exit code. It must refuse a cluster with another ID. All
// output and all questions go to the terminal, which has this many columns.
type Run func(ctx context.Context, args []string, clusterID string, terminal cli.Terminal, columns int) (code int)

// job is a command that the user runs in the view. Only one runs at a time.
type job struct {
	runnable
	clusterID string    // that was shown when the user chose the command
	from      viewState // to which Esc returns
	previous  string    // where the previous backup went, if the command would save elsewhere

	visible  bool      // the page reaches the end of the question
	drawn    time.Time // when the question was sent to the terminal completely
	choosing bool      // the user types the folder of a backup
	folder   string    // as far as it is typed
	console  *console  // nil until the user has confirmed the command
	typed    string    // the answer to a question of the command
	follows  bool      // the page shows the end of the output
	began    time.Time
	took     time.Duration
	stop     context.CancelCauseFunc
	stopped  time.Time     // when the user asked it to stop
	finished chan struct{} // closed when code is set
	code     int
	ended    bool // the session has seen the end
}

const (
	// readingTime is how long a question must have been on the screen. An earlier y belongs to a word that was typed or pasted.
	readingTime = 400 * time.Millisecond
	// slowRoundTrip is assumed for a slow link that is not measured.
	slowRoundTrip = 600 * time.Millisecond
)

// offerJob opens the page of a command, and starts it unless it needs a confirmation.
func (s *session) offerJob(ctx context.Context, command string) {
	r, ok := runnableOf(command)
	switch {
	case !ok:
		s.view.notice = "This command needs a shell. The key a lists it."
	case !s.view.allows(r):
		s.view.notice = "This view is read-only. The key a lists the command for a shell."
	case s.shown.clusterID() == "":
		s.view.notice = "No member has answered yet."
	default:
		s.view.Paused, s.view.acting = false, false
		j := &job{runnable: r, clusterID: s.shown.clusterID(), from: s.view}
		if r.savesLocally && s.source.PreviousBackup != nil {
			j.previous = s.source.PreviousBackup(j.clusterID)
		}
		s.openJob(ctx, j)
	}
}

func (s *session) openJob(ctx context.Context, j *job) {
	s.view.job, s.view.offset, s.view.search = j, 0, (search{})
	if j.effect == "" {
		s.startJob(ctx, j)
	}
}

// clusterID returns the ID of the cluster that has answered last, or "".
func (d Data) clusterID() string {
	if t := d.known().Tick; t != nil && t.ClusterID() != 0 {
		return output.ID(t.ClusterID())
	}
	return ""
}

func (s *session) startJob(ctx context.Context, j *job) {
	ctx, j.stop = context.WithCancelCause(ctx)
	j.console, j.finished = &console{ctx: ctx, answers: make(chan string)}, make(chan struct{})
	j.began, j.follows, s.view.offset = time.Now(), j.effect != "", 0
	run, columns := s.source.Run, s.Screen.Columns
	s.start(func() {
		j.code = run(ctx, j.args, j.clusterID, j.console, columns)
		j.stop(nil)
		close(j.finished)
	})
}

func (j *job) isRunning() bool { return j != nil && j.console != nil && !j.ended }

// watchJob notes the output, the time and the end of the running command.
func (s *session) watchJob(now time.Time) {
	j := s.view.job
	if !j.isRunning() {
		return
	}
	took := now.Sub(j.began).Truncate(time.Second)
	select {
	case <-j.finished:
		j.ended, took = true, now.Sub(j.began)
		s.display.wire.link.wake(now)
	default:
	}
	if j.ended || j.console.wanted() != noInput {
		s.view.notice = "" // other keys apply now
	}
	s.stale = j.console.takeChange() || j.ended || took != j.took || s.stale
	j.took = took
}

// pressInJob handles a key on the page of a command. handled is false for a key that the view must handle, too.
func (s *session) pressInJob(ctx context.Context, key string) (handled bool) {
	j := s.view.job
	s.view.notice, s.view.unused = "", ""
	switch {
	case j.choosing:
		j.choose(key, s.Home)
	case j.console == nil:
		return s.confirm(ctx, key)
	case j.isRunning() && key == "ctrl+c":
		return j.interrupt(time.Now())
	case j.isRunning() && j.console.wanted() != noInput:
		j.answer(key)
	case s.view.search.typing && key != "ctrl+c":
		s.view.search = s.view.search.typed(key)
	case stepsOfKey(key) != 0, key == "/", s.view.search.text != "" && slices.Contains([]string{"n", "N", "esc"}, key):
		s.view, j.follows = s.view.read(key), key == "end" || key == "G"
	case j.isRunning() && key == "esc" && !j.changes:
		j.interrupt(time.Now())
	case j.isRunning():
		s.view.notice = "The command is still running. Ctrl-C stops it."
	default:
		return s.leaveJob(ctx, key)
	}
	return true
}

// confirm handles the answer to the question of the view.
func (s *session) confirm(ctx context.Context, key string) (handled bool) {
	j := s.view.job
	switch {
	case stepsOfKey(key) != 0:
		s.view = s.view.read(key)
	case key == "f" && j.savesLocally:
		j.choosing, j.folder = true, j.args[len(j.args)-1]
		if j.folder == LocalRepository {
			j.folder = j.previous
		}
	case key == "enter":
		s.view.notice = "Press y to run the command, or Esc to cancel."
	case key != "y":
		s.view = j.from
		s.view.notice = "Canceled; the command was not run."
	case !j.drawn.IsZero() && time.Since(j.drawn) >= readingTime+s.roundTrip():
		s.startJob(ctx, j)
	default:
		s.view.notice = "Read the question first. Then press y again."
	}
	return true
}

// choose handles a key while the user types the folder of a backup. The new question must be read again.
func (j *job) choose(key, home string) {
	switch key {
	case "enter":
		if place := strings.TrimSpace(j.folder); place != "" {
			j.runnable = j.savingTo(place, home)
		}
	case "esc", "ctrl+c":
	default:
		j.folder = edited(j.folder, key)
		return
	}
	j.choosing, j.drawn = false, time.Time{}
}

// roundTrip returns how long a screen and the answer to it are on their way.
func (s *session) roundTrip() time.Duration {
	if s.Bandwidth > 0 && s.Bandwidth <= DefaultBandwidth {
		return slowRoundTrip
	}
	return s.display.wire.link.roundTrip()
}

// leaveJob handles a key after the end of a command.
func (s *session) leaveJob(ctx context.Context, key string) (handled bool) {
	j := s.view.job
	if next, ok := j.nextCommand(); ok && key == "r" {
		s.openJob(ctx, &job{runnable: next, clusterID: j.clusterID, from: j.from})
		return true
	}
	back := key == "esc" || key == "enter" || key == "backspace" || key == "left"
	if !back && key != "q" && key != "ctrl+c" && key != ":" && !isPanelKey(key) {
		s.view.notice = "Press Esc to go back."
		return true
	}
	s.view = j.from
	return back
}

// nextCommand returns the command that carries out the plan of a successful dry run. Unless the plan is empty,
// the output advises to omit the flag.
func (j *job) nextCommand() (runnable, bool) {
	next, ok := j.planned()
	return next, ok && j.from.allows(next) && j.ended && j.code == 0 && j.console.contains(dryRun)
}

// interrupt stops the command as Ctrl-C does in a shell. It returns false if the user insists, and the view must end.
func (j *job) interrupt(now time.Time) bool {
	if j.stopped.IsZero() {
		j.stopped = now
		j.stop(&cli.SignalError{Signal: syscall.SIGINT})
	}
	return now.Sub(j.stopped) < cli.RepeatGrace
}

// answer handles a key while the command waits for a line.
func (j *job) answer(key string) {
	switch key {
	case "enter":
		j.console.answer(j.typed)
		j.typed = ""
	case "esc":
		j.interrupt(time.Now())
	default:
		j.typed = edited(j.typed, key)
	}
}

// Finish waits for the command that was running when the view ended, prints its output and returns its exit code. A
// command such as defrag-all first completes its step. The caller must have closed the terminal, so that signals can end the wait.
func (p *Program) Finish(w io.Writer) (code int) {
	j := p.unfinished
	if j == nil {
		return 0
	}
	fmt.Fprintf(w, "waiting for this command to finish its step:\n  %s\n", j.command)
	<-j.finished
	for _, l := range j.console.lines(maxOutput) {
		fmt.Fprintln(w, l.plain())
	}
	return j.code
}

// jobPage returns the page of a command below the members, which show its effect.
func (d Data) jobPage(v viewState, s Screen) ([]string, viewState) {
	const leastRows = 9 // of the page
	j, all := v.job, d.summary(s.Columns)
	all = append(all, d.memberLines(v, s)...)
	if (!j.changes && s.Rows < 3*len(all)) || s.Rows-len(all) <= leastRows {
		all = all[:1]
	}
	p, height := pane{open: true, title: j.title()}, s.Rows-1-len(all)
	body, room := j.lines(d, s.Columns), max(0, height-borderRows)
	if j.follows || (j.isRunning() && j.console.wanted() != noInput) {
		v.offset = len(body)
	}
	body, v = v.searchIn(body, room, s.Columns)
	v.offset = p.show(body, v.offset, room)
	j.visible = room > 0 && v.offset+room >= len(body)
	return s.fill(append(all, p.lines(s, s.Columns, height)...), v.footer(s.Columns)), v
}

// title returns the state of the command.
func (j *job) title() line {
	state := styled("running for "+output.Duration(j.took), warning)
	switch {
	case j.console == nil:
		return line{{"Run this command?", heading}}
	case j.ended && j.code == 0:
		state = styled("done in "+output.Duration(j.took), good)
	case j.ended && !j.stopped.IsZero():
		state = styled("stopped", warning)
	case j.ended:
		state = styled(fmt.Sprintf("ended with exit code %d", j.code), bad)
	case !j.stopped.IsZero():
		state = styled("stopping after the running step", warning)
	case j.console.wanted() != noInput:
		state = styled("waits for your answer", warning)
	}
	return line{{"Command  ", heading}, state}
}

// lines returns the command, and below it the question or the output.
func (j *job) lines(d Data, width int) []line {
	all := append(commandLines(j.command, 0, width), nil)
	if j.choosing {
		return append(all, line{styled("directory: "+j.folder+"_", strong)}.broken(width)...)
	}
	if j.console == nil {
		cluster := "cluster " + j.clusterID
		if d.Context != "" {
			cluster += " (context " + d.Context + ")"
		}
		for _, m := range d.Tick.Members {
			if slices.Contains(j.args, m.IDHex) {
				cluster = "member " + m.Label() + " of " + cluster
			}
		}
		effect := j.effect
		if j.previous != "" && slices.Contains(j.args, LocalRepository) {
			effect += " The previous backup went to " + j.previous + "; press f to save there."
		}
		return slices.Concat(all, wrap(effect, plain, 0, width), []line{nil}, wrap("Press y to run it for "+cluster+".", warning, 0, width))
	}
	all = append(all, j.console.lines(width)...)
	if wanted, last := j.console.wanted(), len(all)-1; j.isRunning() && wanted != noInput {
		typed := map[input]string{shownInput: j.typed}[wanted]
		all = append(all[:last], slices.Concat(all[last], line{styled(typed+"_", strong)}).broken(width)...)
	}
	return all
}

// keys returns the keys of the page.
func (j *job) keys() []string {
	_, hasPlan := j.nextCommand()
	switch {
	case j.choosing:
		return []string{"Enter choose", "Esc back", "Ctrl-U clear"}
	case j.console == nil && j.savesLocally:
		return []string{"y run", "f other directory", "Esc cancel"}
	case j.console == nil:
		return []string{"y run", "Esc cancel"}
	case hasPlan:
		return []string{"q quit", "Esc back", "r run this plan", "/ find", "up/down scroll"}
	case j.ended:
		return []string{"q quit", "Esc back", "/ find", "up/down scroll"}
	case !j.stopped.IsZero():
		return []string{"Ctrl-C quit, and wait in the shell"}
	case j.console.wanted() != noInput:
		return []string{"Enter answer", "Ctrl-C stop"}
	}
	return []string{"Ctrl-C stop", "up/down scroll", "End follow"}
}

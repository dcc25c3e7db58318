package playground

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// faultsHelp lists what a person can type into a playground.
const faultsHelp = `  kill m1      stop the member at once, and keep its data
  isolate m1   cut it off from the other members; clients still reach it
  wipe m1      stop it, and delete its data
  start m1     undo kill or isolate; after wipe, join the cluster again
  restart m1   kill it and start it
  kill leader  "leader" or "all" can replace the name in each of these lines
  status       show the state of each member`

// faultyMember is a member of a playground that the user can break.
type faultyMember struct {
	*embedded.Member
	cluster []*faultyMember // all members, including this one
	cutOff  bool
	abort   context.CancelFunc // ends the last start, which lasts until the cluster has quorum
	started chan struct{}      // closed when that start has ended
}

// injectFaults runs what the user types, until ctx ends or a member fails.
func injectFaults(ctx context.Context, a *app.App, cluster *embedded.Cluster) {
	ctx, cancel := context.WithCancel(ctx)
	var members []*faultyMember
	for _, m := range cluster.Members {
		started := make(chan struct{})
		close(started)
		members = append(members, &faultyMember{Member: m, abort: func() {}, started: started})
	}
	for _, m := range members {
		m.cluster = members
	}
	defer func() {
		cancel()
		for _, m := range members {
			<-m.started
		}
	}()
	lines := make(chan string)
	if a.InTTY {
		go readTypedLines(ctx, a, lines)
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-cluster.Failed():
			return
		case line := <-lines:
			words := strings.Fields(line)
			if len(words) == 0 {
				continue
			}
			for answer := range strings.SplitSeq(injectFault(ctx, a, members, words), "\n") {
				printLine(a.Screen(a.Out), answer)
			}
		}
	}
}

// readTypedLines sends the lines of the terminal until its input ends.
func readTypedLines(ctx context.Context, a *app.App, lines chan<- string) {
	cli.KeepRunningInBackground()
	for {
		line, err := a.ReadLine()
		if errors.Is(err, syscall.EIO) && sleep.For(ctx, time.Second) == nil {
			continue // a background job can return to the foreground
		}
		if err != nil {
			return
		}
		select {
		case lines <- line:
		case <-ctx.Done():
			return
		}
	}
}

// injectFault runs one typed line, and returns the answer.
func injectFault(ctx context.Context, a *app.App, members []*faultyMember, words []string) string {
	switch words[0] {
	case "help", "?":
		return faultsHelp
	case "status":
		var lines []string
		for _, m := range members {
			lines = append(lines, m.Name()+"  "+m.Endpoint()+"  "+m.state())
		}
		return strings.Join(lines, "\n")
	case "exit", "quit", "q":
		return "Press Ctrl-C to stop the cluster and delete its data."
	}
	var names, answers []string
	for _, m := range members {
		names = append(names, m.Name())
		if len(words) != 2 || !m.isCalled(words[1]) {
			continue
		}
		answer := m.inject(ctx, a, words[0], words[1] == "all")
		if answer == "" {
			continue
		}
		if words[1] != "all" {
			return answer // the next member may be the leader by now
		}
		answers = append(answers, answer)
	}
	if answers != nil {
		return strings.Join(answers, "\n")
	}
	mistake := ""
	if verb := hint.Nearest(words[0], []string{"kill", "stop", "isolate", "wipe", "start", "restart", "status"}); verb != "" && verb != words[0] {
		mistake = fmt.Sprintf("Unknown word %q. Did you mean %s?\n", words[0], verb)
	} else if len(words) == 2 && !slices.ContainsFunc(members, func(m *faultyMember) bool { return m.isCalled(words[1]) }) {
		mistake = fmt.Sprintf("No member is called %q.\n", words[1])
	}
	return mistake + "Type kill, isolate, wipe, start or restart, and a member: " + strings.Join(names, ", ") + ", or all. Type status to see the leader, or type help. Run other commands in a second terminal."
}

// inject applies a typed verb to the member and returns the answer, or "" for an unknown verb.
func (m *faultyMember) inject(ctx context.Context, a *app.App, verb string, toAll bool) string {
	target := m.Name()
	if toAll {
		target = "all"
	}
	switch verb {
	case "kill", "stop":
		m.kill()
		return fmt.Sprintf("%s is stopped. To undo this, type: start %s", m.Name(), target)
	case "wipe":
		m.kill()
		if err := m.Wipe(); err != nil {
			return fmt.Sprintf("%s is stopped, but its data could not be deleted: %v", m.Name(), err)
		}
		return m.Name() + " is stopped, and has lost its data."
	case "isolate":
		if !m.isServing() {
			return m.Name() + " is not serving, so it cannot be isolated."
		}
		m.SetCutOff(true)
		m.cutOff = true
		return fmt.Sprintf("%s is cut off from the other members. To undo this, type: start %s", m.Name(), target)
	case "pause":
		return "The members share one process, so one cannot be paused. Try: isolate " + m.Name()
	case "restart":
		m.kill()
		return m.start(ctx, a)
	case "start":
		return m.start(ctx, a)
	}
	return ""
}

// isCalled reports whether a word is the name of the member, "all", or "leader" while it leads.
func (m *faultyMember) isCalled(word string) bool {
	return word == m.Name() || word == "all" || (word == "leader" && m.state() == word)
}

func (m *faultyMember) state() string {
	switch {
	case m.isStarting():
		return "starting"
	case !m.HasData():
		return "wiped"
	case m.wasRemoved():
		return "removed"
	case m.ID() == 0:
		return "stopped"
	case m.cutOff:
		return "isolated"
	case m.IsLeader():
		return "leader"
	}
	return "running"
}

func (m *faultyMember) isStarting() bool {
	select {
	case <-m.started:
		return false
	default:
		return true
	}
}

func (m *faultyMember) isServing() bool {
	if m.isStarting() {
		return false
	}
	return m.ID() != 0 && !m.wasRemoved()
}

// wasRemoved reports whether the cluster has removed the member. It blocks while the member is starting.
func (m *faultyMember) wasRemoved() bool { return m.WasRemoved(m.settledMembers()) }

// settledMembers returns the members that are not starting. A question to the others would block until they have quorum.
func (m *faultyMember) settledMembers() (settled []*embedded.Member) {
	for _, member := range m.cluster {
		if !member.isStarting() {
			settled = append(settled, member.Member)
		}
	}
	return settled
}

func (m *faultyMember) kill() {
	m.abort()
	<-m.started
	m.Stop()
}

// start returns at once, because the user may have to start another member for quorum.
func (m *faultyMember) start(ctx context.Context, a *app.App) string {
	m.cutOff = false
	switch {
	case m.isStarting():
	case m.HasData() && m.wasRemoved():
		return fmt.Sprintf("%[1]s was removed from the cluster, and cannot return with its data. To let it join as a new member, type wipe %[1]s, and then start %[1]s.", m.Name())
	case m.ID() != 0:
		m.SetCutOff(false)
		return m.Name() + " is running and connected."
	default:
		if refusal := m.prepareStart(); refusal != "" {
			return refusal
		}
		ctx, abort := context.WithCancel(ctx)
		m.abort, m.started = abort, make(chan struct{})
		go func() {
			defer close(m.started)
			if err := m.Start(ctx); err != nil && ctx.Err() == nil {
				a.Warn("%s", err)
			}
		}()
	}
	return m.Name() + " is starting. It serves as soon as the cluster has quorum."
}

// prepareStart lets a member without data join as a new member. It returns why the member cannot start, or "".
func (m *faultyMember) prepareStart() (refusal string) {
	if m.HasData() {
		return ""
	}
	err := m.PrepareJoin(m.settledMembers())
	if err == nil {
		return ""
	}
	refusal = m.Name() + " has lost its data, so it can only join as a new member"
	if errors.Is(err, embedded.ErrNoPeer) {
		return refusal + ", but no other member is serving. If most members have lost their data, press Ctrl-C and start a new playground."
	}
	if m.wasRemoved() {
		return refusal + ". If member replace is running, type start " + m.Name() + " again when that command waits. Otherwise, first run this in the second terminal:" +
			hint.Command("etcdkit", "member", "add", m.Name(), "--peer-urls", m.PeerURL())
	}
	// With the ID, the command is harmless if it is repeated. The name would then select the new member.
	return refusal + ". Run this in the second terminal, and type start " + m.Name() + " again when the command waits:" +
		hint.Command("etcdkit", "member", "replace", output.ID(m.LastID()), "--name", m.Name(), "--peer-urls", m.PeerURL())
}

package ctl

import (
	"context"
	"fmt"
	"io"
	"os/exec"
	"sync"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/output"
)

// watchView shows what a watch receives and runs a command for each event.
type watchView struct {
	t         *tree
	exec      []string
	cancelled error // why the server ended the watch

	responses     clientv3.WatchChan
	watcher       clientv3.Watcher // natively, each watch has its own
	showsProgress bool             // print every progress notification
	owesProgress  atomic.Bool      // print the next one
}

// printing serializes the output of parallel watches.
type printing struct{ sync.Mutex }

func (v *watchView) show(ctx context.Context) error {
	if v.watcher != nil {
		defer v.watcher.Close()
	}
	for resp := range v.responses {
		if err := v.print(resp); err != nil {
			return err
		}
		for _, event := range resp.Events {
			if len(v.exec) == 0 {
				break
			}
			if err := v.runChild(ctx, resp.Header.GetRevision(), event); err != nil {
				return err
			}
		}
	}
	return nil
}

func (v *watchView) print(resp clientv3.WatchResponse) error {
	v.t.printing.Lock()
	defer v.t.printing.Unlock()
	if resp.Canceled {
		v.cancelled = compactedHint(resp)
		if v.t.upstream() {
			fmt.Fprintf(v.t.Err, "watch was canceled (%v)\n", resp.Err())
		}
	}
	if !v.t.upstream() {
		return v.printNative(resp)
	}
	if resp.IsProgressNotify() {
		fmt.Fprintf(v.t.Out, "progress notify: %d\n", resp.Header.GetRevision())
	}
	return v.t.print(v.t.watchResult(resp))
}

// printNative prints one line per response in json, and one document in yaml. In simple,
// progress notifications go to standard error.
func (v *watchView) printNative(resp clientv3.WatchResponse) error {
	if resp.IsProgressNotify() && !v.showsProgress && !v.owesProgress.Swap(false) {
		return nil
	}
	r := v.t.watchResult(resp)
	switch v.t.Format {
	case output.JSON:
		line, err := withHexIDs(r.json)
		if err != nil {
			return err
		}
		_, err = v.t.Selecting(v.t.Out).Write(append(line, '\n'))
		return err
	case output.YAML:
		if _, err := io.WriteString(v.t.Out, "---\n"); err != nil {
			return err
		}
	case output.Simple, output.Table:
		if resp.IsProgressNotify() {
			v.t.Note("progress: received all events up to revision %d", resp.Header.GetRevision())
		}
	}
	return v.t.print(r)
}

// runChild starts the command for an event and waits for it.
func (v *watchView) runChild(ctx context.Context, rev int64, event *clientv3.Event) error {
	cmd := exec.CommandContext(ctx, v.exec[0], v.exec[1:]...)
	cmd.Env = append(cmd.Env, v.t.Environ...)
	cmd.Env = append(cmd.Env,
		fmt.Sprintf("ETCD_WATCH_REVISION=%d", rev),
		fmt.Sprintf("ETCD_WATCH_EVENT_TYPE=%q", event.Type),
		fmt.Sprintf("ETCD_WATCH_KEY=%q", event.Kv.GetKey()),
		fmt.Sprintf("ETCD_WATCH_VALUE=%q", event.Kv.GetValue()))
	cmd.Stdout, cmd.Stderr = output.Unguarded(v.t.Out), output.Unguarded(v.t.Err)
	err := cmd.Run()
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if v.t.upstream() {
		fmt.Fprintf(v.t.Err, "command %q error (%v)\n", v.exec, err)
		return coded(exitError, errPrinted)
	}
	return childError(err, v.exec)
}

func (t *tree) watchResult(resp clientv3.WatchResponse) result {
	v := t.kvView()
	return result{
		json: &resp,
		proto: &pb.WatchResponse{
			Header: resp.Header, Events: resp.Events, CompactRevision: resp.CompactRevision,
			Canceled: resp.Canceled, Created: resp.Created,
		},
		simple: func(w io.Writer) { v.watchSimple(w, resp.Events) },
		exact:  true,
		fields: func(w io.Writer) { v.watchFields(w, resp) },
	}
}

func (v kvView) watchSimple(w io.Writer, events []*clientv3.Event) {
	for _, e := range events {
		if v.forPerson {
			fmt.Fprintln(w, e.Type, "at revision", e.Kv.GetModRevision())
		} else {
			fmt.Fprintln(w, e.Type)
		}
		if e.PrevKv != nil {
			v.briefPair(w, e.PrevKv)
		}
		v.briefPair(w, e.Kv)
	}
}

func (v kvView) watchFields(w io.Writer, resp clientv3.WatchResponse) {
	v.header(w, resp.Header)
	for _, e := range resp.Events {
		fmt.Fprintln(w, `"Type" :`, e.Type)
		if e.PrevKv != nil {
			v.fields(w, "Prev", e.PrevKv)
		}
		v.fields(w, "", e.Kv)
	}
}

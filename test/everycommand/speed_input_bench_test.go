//go:build bench && linux

package everycommand_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
	"github.com/etcdkit/etcdkit/test/support/process"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// input is one shape in one size: its files and servers, and the variables that name them.
type input struct {
	b         *testing.B
	dir       string
	variables map[string]string
	perRun    map[string]func() string // variables that need another value in each run
	account   []string                 // for the store

	etcd   *etcdtest.Server // nil without a cluster
	client *clientv3.Client
	mirror *clientv3.Client
	store  *faultproxy.HTTP // nil without a store
}

func newInput(b *testing.B) *input {
	b.Helper()
	return &input{b: b, dir: b.TempDir(), perRun: map[string]func() string{}, variables: map[string]string{
		"KIT": builtProgram(b), "CTL": reference.Path(b, reference.Etcdctl), "UTL": reference.Path(b, reference.Etcdutl),
		"ETCDCTL_ENDPOINTS": "127.0.0.1:1", "ETCDCTL_COMMAND_TIMEOUT": "10m",
	}}
}

// builtProgram returns the binary that make bench builds.
func builtProgram(b *testing.B) string {
	b.Helper()
	path, err := filepath.Abs("../../bin/etcdkit")
	must(b, err)
	return path
}

// path sets a variable to a new path, and returns it.
func (in *input) path(variable string) string {
	in.variables[variable] = filepath.Join(in.dir, strings.ToLower(variable))
	return in.variables[variable]
}

// command returns a process with the variables, on an empty machine.
func (in *input) command(home, program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir = home
	cmd.Env = slices.Concat([]string{"HOME=" + home, "TMPDIR=" + home, "PATH=" + os.Getenv("PATH")}, in.account, machinetest.Environ(machinetest.New(in.b)))
	for name, value := range in.variables {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	return cmd
}

// shell runs a command that is not measured.
func (in *input) shell(line string) {
	in.b.Helper()
	if out, err := in.command(in.dir, "bash", "-ec", line).CombinedOutput(); err != nil {
		in.b.Fatalf("%s: %v\n%s", line, err, process.Tail(string(out)))
	}
}

// measure runs a row once with a program. The output goes to a file, as with >.
func (in *input) measure(program string, r row, limit time.Duration) (cost, error) {
	b := in.b
	b.Helper()
	home := b.TempDir()
	defer os.RemoveAll(home)
	in.variables["OUT"] = filepath.Join(home, "out")
	must(b, os.Mkdir(in.variables["OUT"], 0o700))
	if r.prepare != "" {
		in.shell(r.prepare)
	}
	out, err := os.Create(filepath.Join(home, "stdout"))
	must(b, err)
	defer out.Close()
	var complaint strings.Builder
	cmd := in.command(home, program, in.arguments(r.line)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(r.input), out, &complaint

	ctx, cancel := context.WithTimeout(b.Context(), limit)
	defer cancel()
	done := in.doneWhen(ctx, r.ending, out)
	addServers := in.countServers()
	c, err := runProcess(ctx, cmd, done)
	addServers(&c)

	if _, exited := errors.AsType[*exec.ExitError](err); exited || (err == nil && done == nil) {
		err = r.checkExit(cmd.ProcessState.ExitCode(), complaint.String())
	}
	if err == nil && r.prints != "" && !bytes.Contains(endOf(out, 1<<20), []byte(r.prints)) {
		err = fmt.Errorf("did not print %q", r.prints)
	}
	return c, err
}

// checkExit returns an error if a command has exited in a way that its row does not expect.
func (r row) checkExit(code int, complaint string) error {
	if slices.Contains(r.codes, code) || (code == 0 && r.codes == nil && r.ending == exits) {
		return nil
	}
	lines := strings.Split(strings.TrimSpace(complaint), "\n")
	cause := max(slices.IndexFunc(lines, func(line string) bool { return strings.Contains(strings.ToLower(line), "error:") }), 0)
	return fmt.Errorf("exit code %d: %.200s", code, lines[cause])
}

// arguments splits a line into words, and replaces their variables.
func (in *input) arguments(line string) []string {
	words := strings.Fields(line)
	for i, word := range words {
		words[i] = os.Expand(word, func(name string) string {
			if next := in.perRun[name]; next != nil {
				return next()
			}
			if in.variables[name] == "" {
				in.b.Fatalf("%s: the shape does not set $%s", line, name)
			}
			return in.variables[name]
		})
	}
	return words
}

// doneWhen returns the check for a command that does not exit by itself, or nil.
func (in *input) doneWhen(ctx context.Context, e ending, out *os.File) func() bool {
	switch e {
	case printsLastKey:
		return func() bool {
			end := endOf(out, 1024)
			return bytes.Contains(end, []byte(lastKey)) || bytes.Contains(end, base64.StdEncoding.AppendEncode(nil, []byte(lastKey)))
		}
	case mirrorsLastKey:
		return func() bool {
			resp, err := in.mirror.Get(ctx, lastKey)
			return err == nil && resp.Count > 0
		}
	default:
		return nil
	}
}

// endOf returns the last bytes of a file, or nothing if it cannot read them.
func endOf(f *os.File, most int64) []byte {
	info, err := f.Stat()
	if err != nil {
		return nil
	}
	end, _ := io.ReadAll(io.NewSectionReader(f, max(info.Size()-most, 0), most))
	return end
}

// countServers returns a function that records what etcd and the store have done since.
func (in *input) countServers() func(*cost) {
	var before cost
	if in.store != nil {
		before.storeRequests = len(in.store.Requests())
	}
	if in.etcd != nil { // the CPU time leaves out the reading of the metrics
		before.etcdRequests = in.etcdRequests()
		before.etcdCPU = cpuTimeOf(in.b, in.etcd.PID())
	}
	return func(c *cost) {
		if in.etcd != nil {
			c.etcdCPU = cpuTimeOf(in.b, in.etcd.PID()) - before.etcdCPU
			c.etcdRequests = in.etcdRequests() - before.etcdRequests
		}
		if in.store == nil {
			return
		}
		for _, request := range in.store.Requests()[before.storeRequests:] {
			c.storeRequests++
			if request.URL.Query().Get("continuation-token") != "" {
				c.laterPages++
			}
		}
	}
}

// etcdRequests returns the number of gRPC calls that etcd has begun.
func (in *input) etcdRequests() (sum int) {
	resp, err := http.Get(in.etcd.Endpoint + "/metrics")
	must(in.b, err)
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	must(in.b, err)
	for line := range strings.Lines(string(page)) {
		if strings.HasPrefix(line, "grpc_server_started_total{") {
			n, err := strconv.ParseFloat(strings.Fields(line)[1], 64)
			must(in.b, err)
			sum += int(n)
		}
	}
	return sum
}

//go:build bench && linux

package everycommand_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
	"github.com/etcdkit/etcdkit/test/support/process"
	"github.com/etcdkit/etcdkit/test/support/reference"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// commandTimeout leaves it to the time limit of the benchmark to end a slow run.
const commandTimeout = "10m"

// input is one shape in one size: its files and servers, and the variables that name them.
type input struct {
	b         *testing.B
	dir       string
	variables map[string]string
	distant   map[string]string        // the values of the variables that name a server, for a far run
	perRun    map[string]func() string // variables that need another value in each run
	names     []string                 // for row.listsAll
	account   []string                 // for the store

	program reference.Program  // of etcd
	members []*etcdtest.Server // nil without a cluster
	client  *clientv3.Client
	mirror  *clientv3.Client
	s3      *s3test.Server // nil without a store
	store   *faultproxy.HTTP
	proxies []*faultproxy.TCP // at the distant addresses
	ranges  map[span]int64    // their bytes, once they are known
}

func newInput(b *testing.B) *input {
	b.Helper()
	in := &input{
		b: b, dir: b.TempDir(), program: reference.Etcd37,
		distant: map[string]string{}, perRun: map[string]func() string{}, ranges: map[span]int64{},
	}
	in.variables = map[string]string{
		"KIT": builtProgram(b), "CTL": reference.Path(b, reference.Etcdctl), "UTL": reference.Path(b, reference.Etcdutl),
		"ETCDCTL_ENDPOINTS": "127.0.0.1:1", "ETCDKIT_COMMAND_TIMEOUT": commandTimeout,
	}
	return in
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

// command returns a process on an empty machine. It has the variables of the input, unless own has another value.
func (in *input) command(home string, own map[string]string, program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir = home
	cmd.Env = slices.Concat([]string{"HOME=" + home, "TMPDIR=" + home, "PATH=" + os.Getenv("PATH")}, in.account, machinetest.Environ(machinetest.New(in.b)))
	for _, variables := range []map[string]string{in.variables, own} { // the last value counts
		for name, value := range variables {
			cmd.Env = append(cmd.Env, name+"="+value)
		}
	}
	return cmd
}

// shell runs a command that is not measured.
func (in *input) shell(line string) { in.shellWith(nil, line) }

func (in *input) shellWith(own map[string]string, line string) {
	in.b.Helper()
	if out, err := in.command(in.dir, own, "bash", "-ec", line).CombinedOutput(); err != nil {
		in.b.Fatalf("%s: %v\n%s", line, err, process.Tail(string(out)))
	}
}

// measure runs a row once with a program, near the servers, which nothing else may use meanwhile.
func (in *input) measure(program string, r row, limit time.Duration) (cost, error) {
	prepared := in.prepare(program, r, nil)
	addServers := in.countServers()
	c, err := prepared.finish(limit)
	addServers(&c)
	return c, err
}

// run is a process that has not started yet.
type run struct {
	in  *input
	row row
	cmd *exec.Cmd
}

// prepare does all that precedes a run, and is not measured. servers overrides the variables that name them.
func (in *input) prepare(program string, r row, servers map[string]string) *run {
	home := in.b.TempDir()
	own := map[string]string{"OUT": filepath.Join(home, "out")}
	must(in.b, os.Mkdir(own["OUT"], 0o700))
	if r.prepare != "" {
		in.shellWith(own, r.prepare)
	}
	maps.Copy(own, servers)
	args := in.arguments(r.line, own)
	if r.upstream == reference.Etcdctl { // its get reads the timeout before it applies its variables
		args = append(args, "--command-timeout="+commandTimeout)
	}
	return &run{in, r, in.command(home, own, program, args...)}
}

// finish runs the process. The output goes to a file, as with >.
func (p *run) finish(limit time.Duration) (cost, error) {
	b, r, cmd := p.in.b, p.row, p.cmd
	defer os.RemoveAll(cmd.Dir)
	out, err := os.Create(filepath.Join(cmd.Dir, "stdout"))
	must(b, err)
	defer out.Close()
	var complaint strings.Builder
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(r.input), out, &complaint

	ctx, cancel := context.WithTimeout(b.Context(), limit)
	defer cancel()
	done := p.in.doneWhen(ctx, r.ending, out)
	c, err := runProcess(ctx, cmd, done)

	if _, exited := errors.AsType[*exec.ExitError](err); exited || (err == nil && done == nil) {
		err = r.checkExit(cmd.ProcessState.ExitCode(), complaint.String())
	}
	if err != nil {
		return c, err
	}
	wanted, printed := []string{r.prints}, endOf(out, 1<<20)
	if r.listsAll {
		wanted = p.in.names
	}
	for _, text := range wanted {
		if !bytes.Contains(printed, []byte(text)) {
			return c, fmt.Errorf("did not print %q", text)
		}
	}
	return c, nil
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
func (in *input) arguments(line string, own map[string]string) []string {
	words := strings.Fields(line)
	for i, word := range words {
		words[i] = os.Expand(word, func(name string) string {
			if next := in.perRun[name]; next != nil {
				return next()
			}
			value := cmp.Or(own[name], in.variables[name])
			if value == "" {
				in.b.Fatalf("%s: the shape does not set $%s", line, name)
			}
			return value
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

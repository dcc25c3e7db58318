package ctl

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// maxTxnLines bounds a transaction. etcd accepts 128 entries in each list, unless --max-txn-ops raises that.
const maxTxnLines = 30_000

// txnParser reads a transaction line by line.
type txnParser struct {
	t       *tree
	in      *bufio.Reader
	typed   bool // a person types the lines, and can correct a mistake
	entries int  // conditions, requests and empty lines read so far
	lines   int  // lines of the input read so far; a quoted text can span several
	lists   int  // lists that have ended
}

// forgive reports whether a mistake was shown to the person who can correct it.
func (p *txnParser) forgive(err error) bool {
	if p.typed && err != nil {
		output.Text(p.t.Screen(p.t.Err), 0, fmt.Sprintf("%v; type the line again", p.t.inDialect(err)))
	}
	return p.typed && err != nil
}

// line reads one condition or request, or "" at the end of a list. Natively, it reads
// further lines while open reports an unclosed quote.
func (p *txnParser) line(open func(string) bool) (string, error) {
	p.entries++
	if p.entries > maxTxnLines {
		return "", errInput(fmt.Errorf("the transaction has more than %d conditions and requests", maxTxnLines))
	}
	line, err := p.in.ReadString('\n')
	if p.t.upstream() {
		open = func(string) bool { return false }
	}
	if p.typed && err == nil && open(line) {
		output.Text(p.t.Screen(p.t.Err), 0, "the text continues on the next line; end it with the closing quote")
	}
	var whole strings.Builder
	whole.WriteString(line)
	for isOpen := open(line); err == nil && isOpen; {
		var more string
		more, err = p.in.ReadString('\n')
		whole.WriteString(more)
		line = whole.String()
		isOpen = !strings.ContainsAny(more, "'\"`") || open(line)
	}
	p.lines += strings.Count(line, "\n")
	switch {
	case (err == nil || p.mayEnd(err)) && strings.TrimSpace(line) == "":
		p.lists++
		return "", nil
	case err == nil:
		return strings.TrimSpace(line), nil
	case open(line) && errors.Is(err, io.EOF):
		err = errors.New("missing closing quote")
	case !p.t.upstream() && errors.Is(err, io.EOF):
		err = p.unfinished(line)
	}
	return "", errInput(err)
}

func (p *txnParser) compares() ([]clientv3.Cmp, error) {
	var all []clientv3.Cmp
	for {
		line, err := p.line(openDoubleQuote)
		if err != nil || line == "" {
			return all, err
		}
		cmp, err := parseCompare(line, p.t.upstream())
		if p.forgive(err) {
			continue
		}
		if err != nil {
			return nil, hint.With(errInput(err), `a comparison looks like value("KEY") = "TEXT"; the other targets are version, create, mod and lease`)
		}
		all = append(all, cmp)
	}
}

func (p *txnParser) ops(ctx context.Context) ([]clientv3.Op, error) {
	var all []clientv3.Op
	for {
		line, err := p.line(openQuote)
		if err != nil || line == "" {
			return all, err
		}
		op, err := parseOp(ctx, p.t, line)
		if p.forgive(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		all = append(all, op)
	}
}

// parseOp reads a request as the command line of get, put or del.
func parseOp(ctx context.Context, t *tree, line string) (clientv3.Op, error) {
	args, err := splitWords(line, t.upstream())
	if err != nil {
		return clientv3.Op{}, errInput(err)
	}
	if len(args) < 2 {
		return clientv3.Op{}, reworded(errInput(fmt.Errorf("invalid txn compare request: %s", line)),
			"invalid request %q: want get, put or del, and a key", line)
	}
	var (
		op    clientv3.Op
		found bool
		opErr error
	)
	requestOf := func(build func(args []string) (clientv3.Op, error)) func(*cobra.Command, []string) error {
		return func(cmd *cobra.Command, args []string) error {
			found = true
			if len(args) > 2 && !t.upstream() {
				opErr = cli.Usagef("%s accepts at most 2 arguments, got %d; quote an argument that contains spaces", cmd.Name(), len(args))
				return nil
			}
			op, opErr = build(args)
			return nil
		}
	}
	put, putOpts := putCmd(t)
	put.RunE = requestOf(func(args []string) (clientv3.Op, error) {
		if !t.upstream() && len(args) == 1 && !putOpts.ignoreValue {
			return clientv3.Op{}, badArgs("missing value: %s", line) // standard input is the transaction
		}
		return putOpts.op(t, args)
	})
	get, getOpts := getCmd(t)
	get.RunE = requestOf(func(args []string) (clientv3.Op, error) {
		op, _, err := getOpts.op(t, args)
		return op, err
	})
	del, delOpts := delCmd(t)
	del.RunE = requestOf(func(args []string) (clientv3.Op, error) {
		op, err := delOpts.op(ctx, t, args)
		if err == nil {
			delOpts.warnOfRange(t, args)
		}
		return op, err
	})
	root := requestsRoot(t, put, get, del)
	root.SetArgs(args)
	if err := root.ExecuteContext(ctx); err != nil || !found {
		return op, errInput(reworded(fmt.Errorf("invalid txn request: %s", line), "invalid txn request: %s; want get, put or del with its arguments", line))
	}
	return op, opErr
}

// requestsRoot returns a command tree with only the requests of a transaction.
func requestsRoot(t *tree, requests ...*cobra.Command) *cobra.Command {
	root := &cobra.Command{SilenceErrors: true, SilenceUsage: !t.upstream()}
	root.CompletionOptions.DisableDefaultCmd = true
	root.SetOut(t.Err) // upstream prints the usage there
	root.SetErr(t.Err)
	for _, cmd := range requests {
		cmd.GroupID = ""
		root.AddCommand(cmd)
	}
	return root
}

// parseCompare reads a condition: TARGET("KEY") OP "VALUE".
func parseCompare(line string, upstream bool) (clientv3.Cmp, error) {
	target, rest, ok := strings.Cut(line, "(")
	if !ok {
		return clientv3.Cmp{}, fmt.Errorf("malformed comparison: %s", line)
	}
	if !upstream {
		rest = escapeNewlines(rest)
	}
	if _, _, err := compareTarget(target, "", "0"); errors.Is(err, errTarget) && !upstream {
		return clientv3.Cmp{}, fmt.Errorf("malformed comparison: %s (unknown target %s: want value, version, create, mod or lease)", line, target)
	}
	var key, op, val string
	unread := strings.NewReader(rest)
	n, err := fmt.Fscanf(unread, "%q) %s %q", &key, &op, &val)
	if n != 3 {
		return clientv3.Cmp{}, reworded(fmt.Errorf("malformed comparison: %s; got %s(%q) %s %q", line, target, key, op, val),
			`malformed comparison: %s; want double quotes around the key and the value, even a number: mod("a") > "0"`, line)
	}
	if err != nil {
		return clientv3.Cmp{}, fmt.Errorf("malformed comparison: %s (%w)", line, err)
	}
	if unread.Len() > 0 && !upstream { // upstream ignores the rest, and with it a second condition
		return clientv3.Cmp{}, fmt.Errorf("unexpected text after the comparison of %s(%q): write one on each line; all must be true", target, key)
	}
	of, value, err := compareTarget(target, key, val)
	switch {
	case errors.Is(err, errTarget):
		return clientv3.Cmp{}, fmt.Errorf("malformed comparison: %s (unknown target %s)", line, target)
	case err != nil:
		return clientv3.Cmp{}, reworded(fmt.Errorf("invalid txn compare request: %s", line), "invalid comparison of %s(%q): want a number", target, key)
	}
	switch op {
	case "=", "!=", "<", ">":
		return clientv3.Compare(of, op, value), nil
	}
	// The client library panics on any other operator.
	return clientv3.Cmp{}, fmt.Errorf("malformed comparison: %s (unknown operator %s: want =, !=, < or >)", line, op)
}

// errTarget means that a condition has an unknown target.
var errTarget = errors.New("unknown target")

// compareTarget returns the property of the key to compare, and the parsed value.
func compareTarget(target, key, val string) (clientv3.Cmp, any, error) {
	number := func(cmp clientv3.Cmp, base int) (clientv3.Cmp, any, error) {
		n, err := strconv.ParseInt(val, base, 64)
		return cmp, n, err
	}
	switch target {
	case "ver", "version":
		return number(clientv3.Version(key), 10)
	case "c", "create":
		return number(clientv3.CreateRevision(key), 10)
	case "m", "mod":
		return number(clientv3.ModRevision(key), 10)
	case "lease":
		return number(clientv3.LeaseValue(key), 16)
	case "val", "value":
		return clientv3.Value(key), val, nil
	}
	return clientv3.Cmp{}, nil, errTarget
}

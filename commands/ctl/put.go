package ctl

import (
	"context"
	"errors"
	"io"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/output"
)

type putOptions struct {
	lease                            string
	prevKV, ignoreValue, ignoreLease bool
}

const putHelp = `Writes a value to a key. If the value is missing on the command line, it is read
from standard input, byte for byte. If the value begins with a dash, put "--"
before it. A write to a Kubernetes object requires a confirmation or --yes.

  etcdkit put color blue
  etcdkit put -- color -1
  etcdkit put certificate < cert.pem

Exit codes: 0 written, 1 failed, 2 wrong usage, 5 not confirmed.`

func newPutCmd(t *tree) *cobra.Command {
	cmd, opts := putCmd(t)
	cmd.RunE = t.run(func(ctx context.Context, args []string) error { return runPut(ctx, t, args, *opts) })
	return t.offer(cmd, output.Fields, output.Protobuf)
}

// putCmd returns the command without its action, which differs in txn.
func putCmd(t *tree) (*cobra.Command, *putOptions) {
	opts := &putOptions{}
	cmd := &cobra.Command{
		Annotations: app.Changes(1, app.Guarded).Takes(app.ArgKey),
		Use:         "put <key> [value]",
		Short:       "Write a value to a key",
		Long:        t.details(putHelp),
		GroupID:     groupKV,
	}
	if t.upstream() {
		cmd.Use = "put [options] <key> <value> (<value> can also be given from stdin)"
	}
	opts.bind(cmd.Flags())
	return cmd, opts
}

func (o *putOptions) bind(fs *pflag.FlagSet) {
	fs.StringVar(&o.lease, "lease", "0", "ID of the lease to attach to the key, in hexadecimal")
	fs.BoolVar(&o.prevKV, "prev-kv", false, "also print the previous key and value")
	fs.BoolVar(&o.ignoreValue, "ignore-value", false, "keep the value of the key")
	fs.BoolVar(&o.ignoreLease, "ignore-lease", false, "keep the lease of the key")
}

func runPut(ctx context.Context, t *tree, args []string, opts putOptions) error {
	op, err := opts.op(t, args)
	if err != nil {
		return err
	}
	stdinIsData := len(args) == 1 && !opts.ignoreValue
	resp, err := t.write(ctx, op, func(client *clientv3.Client) error { return t.guard(ctx, client, stdinIsData, op) })
	if err != nil {
		return err
	}
	return t.print(t.putResult((*pb.PutResponse)(resp.Put())))
}

// op returns the request. If the arguments contain no value, it reads the value from
// standard input.
func (o *putOptions) op(t *tree, args []string) (clientv3.Op, error) {
	if len(args) == 0 {
		return clientv3.Op{}, badArgs("%w", errNoValue)
	}
	if o.ignoreValue && len(args) > 1 {
		return clientv3.Op{}, reworded(badArgs("put command needs only 1 argument when 'ignore-value' is set"),
			"--ignore-value cannot be used with a value")
	}
	if err := t.tooMany(args, 2); err != nil {
		return clientv3.Op{}, err
	}
	if err := t.passwordFirst(); err != nil {
		return clientv3.Op{}, err
	}
	if len(args) == 1 && !o.ignoreValue {
		t.NoteTyping("the value")
	}
	value, err := o.value(t.limited(t.Input()), args)
	if errors.Is(err, errNoValue) {
		err = badArgs("%w", err)
		if !t.upstream() {
			err = badArgs("missing argument <value>: add it, or send it on standard input")
		}
	}
	if err != nil {
		return clientv3.Op{}, err
	}
	id, err := strconv.ParseInt(o.lease, 16, 64)
	if err != nil {
		return clientv3.Op{}, reworded(badArgs("bad lease ID (%w), expecting ID in Hex", err),
			"invalid --lease %q: want hexadecimal digits, as lease list prints them", o.lease)
	}
	var opts []clientv3.OpOption
	if id != 0 {
		opts = append(opts, clientv3.WithLease(clientv3.LeaseID(id)))
	}
	if o.prevKV {
		opts = append(opts, clientv3.WithPrevKV())
	}
	if o.ignoreValue {
		opts = append(opts, clientv3.WithIgnoreValue())
	}
	if o.ignoreLease {
		opts = append(opts, clientv3.WithIgnoreLease())
	}
	return clientv3.OpPut(args[0], value, opts...), nil
}

func (o *putOptions) value(stdin io.Reader, args []string) (string, error) {
	switch {
	case o.ignoreValue:
		return "", nil
	case len(args) > 1:
		return args[1], nil
	}
	b, err := io.ReadAll(stdin)
	if cli.Signal(err) != 0 || errors.Is(err, cli.ErrInputTooLarge) {
		return "", err
	}
	if err != nil || len(b) == 0 {
		return "", errNoValue
	}
	return string(b), nil
}

// limited bounds the text of one request.
func (t *tree) limited(in io.Reader) io.Reader {
	return cli.LimitInput(in, t.Global.Conn.MaxValueInput())
}

// errNoValue means that neither the arguments nor standard input contain a value.
var errNoValue = errors.New("put command needs 1 argument and input from stdin or 2 arguments")

func (t *tree) putResult(r *pb.PutResponse) result {
	v := t.kvView()
	return result{
		json: r, proto: r, routine: r.GetPrevKv() == nil,
		simple: func(w io.Writer) { v.putSimple(w, r) },
		exact:  true,
		fields: func(w io.Writer) { v.putFields(w, r) },
	}
}

func (v kvView) putSimple(w io.Writer, r *pb.PutResponse) {
	_, _ = io.WriteString(w, "OK\n")
	if r.GetPrevKv() != nil {
		v.pair(w, r.GetPrevKv())
	}
}

func (v kvView) putFields(w io.Writer, r *pb.PutResponse) {
	v.header(w, r.GetHeader())
	if r.GetPrevKv() != nil {
		v.fields(w, "Prev", r.GetPrevKv())
	}
}

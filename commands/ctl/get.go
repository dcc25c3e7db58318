package ctl

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"
)

type getOptions struct {
	consistency, order, sortBy string
	limit, rev                 int64
	prefix, fromKey            bool
	keysOnly, countOnly        bool
	valueOnly, stream          bool
	minCreate, maxCreate       int64
	minMod, maxMod             int64
	raw, null, text            bool          // native
	exitMissing                bool          // native
	countKeys                  bool          // read the keys to count them
	stallTimeout               time.Duration // native
}

const getHelp = `Prints one key and its value, or the keys from <key> up to [range_end]
(exclusive), all keys that begin with <key> (--prefix), or all keys from <key>
on (--from-key).

A large range is printed while it arrives, at one revision. The command fails if
the server sends nothing for --stall-timeout. If the output is read slowly, up to
256 MiB of it wait in memory; beyond that, a compaction can end the command. A
range that is sorted or filtered by revision arrives in one response, within
--command-timeout.

Kubernetes objects are binary, so a terminal gets only their size.
"etcdkit kube get" decodes them, and --print-value-only prints their bytes.

  etcdkit get greeting
  etcdkit get --prefix /app/ --keys-only
  etcdkit get --prefix /app/ -o table
  etcdkit get certificate --raw > cert.pem
  etcdkit get --prefix /app/ --null | xargs -0 -n2 echo

Exit codes: 0 read, or no such key; 1 failed; 2 wrong usage; 3 no such key, with
--exit-missing.`

func newGetCmd(t *tree) *cobra.Command {
	cmd, opts := getCmd(t)
	if !t.upstream() {
		opts.bindNative(cmd.Flags())
	}
	cmd.RunE = t.run(func(ctx context.Context, args []string) error { return runGet(ctx, t, args, *opts) })
	return t.offer(cmd, output.Table, output.Fields, output.Protobuf)
}

// getCmd returns the command without its action, which differs in txn.
func getCmd(t *tree) (*cobra.Command, *getOptions) {
	opts := &getOptions{}
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().PrintsRange().Takes(app.ArgKey, app.ArgKey).
			CommonFlags("prefix keys-only print-value-only count-only limit rev output").
			FlagGroup("Which keys", "prefix from-key limit rev min-mod-rev max-mod-rev min-create-rev max-create-rev").
			FlagGroup("What to print", "keys-only print-value-only raw null text count-only sort-by order exit-missing"),
		Use:     "get [options] <key> [range_end]",
		Short:   "Print a key or a range of keys",
		Long:    t.details(getHelp),
		GroupID: groupKV,
	}
	opts.bind(cmd.Flags())
	t.CompleteValues(cmd, "consistency", "l", "s")
	t.CompleteValues(cmd, "order", "ASCEND", "DESCEND")
	t.CompleteValues(cmd, "sort-by", "CREATE", "KEY", "MODIFY", "VALUE", "VERSION")
	return cmd, opts
}

func (o *getOptions) bind(fs *pflag.FlagSet) {
	fs.StringVar(&o.consistency, "consistency", "l", "l for linearizable reads; s for serializable reads, which need no quorum and may be outdated")
	fs.StringVar(&o.order, "order", "", "sort order: ASCEND or DESCEND (default ASCEND)")
	fs.StringVar(&o.sortBy, "sort-by", "", "sort by CREATE, KEY, MODIFY, VALUE or VERSION")
	fs.Int64Var(&o.limit, "limit", 0, "maximum number of keys; 0 for all")
	fs.BoolVar(&o.prefix, "prefix", false, "get all keys that begin with <key>")
	fs.BoolVar(&o.fromKey, "from-key", false, "get all keys from <key> on, in byte order")
	fs.Int64Var(&o.rev, "rev", 0, "read the keys as they were at this revision (default the latest revision)")
	fs.BoolVar(&o.keysOnly, "keys-only", false, "print only the keys")
	fs.BoolVar(&o.countOnly, "count-only", false, "print only the number of keys")
	fs.BoolVar(&o.valueOnly, "print-value-only", false, "print only the values; requires the simple output format")
	fs.Int64Var(&o.minCreate, "min-create-rev", 0, "only keys created at this revision or later")
	fs.Int64Var(&o.maxCreate, "max-create-rev", 0, "only keys created at this revision or before")
	fs.Int64Var(&o.minMod, "min-mod-rev", 0, "only keys last changed at this revision or later")
	fs.Int64Var(&o.maxMod, "max-mod-rev", 0, "only keys last changed at this revision or before")
	fs.BoolVar(&o.stream, "stream", false, "always use the RangeStream RPC, and fail if the server does not support it")
}

func (o *getOptions) bindNative(fs *pflag.FlagSet) {
	fs.BoolVar(&o.raw, "raw", false, "print only the bytes of the values, without newlines")
	fs.BoolVarP(&o.null, "null", "0", false, "end each key and value with a NUL byte instead of a newline")
	fs.BoolVar(&o.text, "text", false, "with -o json or yaml: add key_text and value_text if the bytes are valid UTF-8")
	fs.BoolVar(&o.exitMissing, "exit-missing", false, "exit 3 if no key matches")
	fs.DurationVar(&o.stallTimeout, "stall-timeout", 30*time.Second, "give up on a large range if the server has sent nothing for this long")
}

func runGet(ctx context.Context, t *tree, args []string, opts getOptions) error {
	opts.countKeys = !t.upstream() && opts.ignoredByCount()
	op, sort, err := opts.op(t, args)
	if err != nil {
		return err
	}
	if err := opts.checkNative(t); err != nil {
		return err
	}
	reqCtx, cancel := t.Timeout(ctx)
	defer cancel()
	client, err := t.client(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	if t.upstream() {
		resp, err := opts.request(reqCtx, client, op)
		if err != nil {
			return err
		}
		return opts.printUpstream(t, resp)
	}
	view := newGetView(t, args[0], opts)
	req := etcd.RangeRequest(op)
	req.SortOrder, req.SortTarget = pb.RangeRequest_SortOrder(sort.Order), pb.RangeRequest_SortTarget(sort.Target)
	if etcd.Readable(req) && t.Global.Conn.Fits(req) {
		timeout := opts.stallTimeout
		reader := etcd.Reader{Client: client, Timeout: timeout, MaxRecvBytes: t.Global.Conn.MaxRecvBytes, StreamOnly: opts.stream}
		cancel() // the reader has its own time limits
		sink, answered := view.sink(), t.Waiting(time.Second, "the cluster to answer, for up to %s", output.Duration(timeout))
		defer answered()
		begin := sink.Head
		sink.Head = func(r *pb.RangeResponse) error { answered(); return begin(r) }
		return t.withRevision(ctx, client, view.end(reader.Read(ctx, req, sink)))
	}
	resp, err := opts.request(reqCtx, client, op)
	if err == nil && opts.countKeys {
		err = opts.recount(reqCtx, client, op, resp, t.Format != output.Simple)
	}
	cancel() // a slow reader of the output is no wait for the cluster
	return t.withRevision(ctx, client, view.showWhole(resp, err))
}

// request reads the whole range with upstream's one request.
func (o *getOptions) request(ctx context.Context, kv clientv3.KV, op clientv3.Op) (*pb.RangeResponse, error) {
	if !o.stream {
		resp, err := kv.Do(ctx, op)
		return (*pb.RangeResponse)(resp.Get()), err
	}
	stream, err := kv.GetStream(ctx, "", func(streamed *clientv3.Op) { *streamed = op })
	if err != nil {
		return nil, err
	}
	resp, err := clientv3.GetStreamToGetResponse(stream)
	return (*pb.RangeResponse)(resp), err
}

// printUpstream prints a response as etcdctl does, which refuses unsupported flags only after the request.
func (o *getOptions) printUpstream(t *tree, resp *pb.RangeResponse) error {
	switch {
	case o.countOnly && t.Format != output.Fields:
		return badArgs("--count-only is only for `--write-out=fields`")
	case o.valueOnly && t.Format != output.Simple:
		return badArgs("print-value-only is only for `--write-out=simple`")
	}
	v := t.kvView()
	v.valueOnly = o.valueOnly
	return t.print(v.getResult(resp))
}

// recount sets the count to the number of keys that pass the filters. Keys beyond the limit cost a second
// request, so they are counted only if the count is shown.
func (o *getOptions) recount(ctx context.Context, kv clientv3.KV, op clientv3.Op, found *pb.RangeResponse, formatHasCount bool) error {
	found.Count = int64(len(found.Kvs))
	if found.More && (formatHasCount || o.countOnly) {
		clientv3.WithLimit(0)(&op)
		clientv3.WithKeysOnly()(&op)
		clientv3.WithRev(cmp.Or(op.Rev(), found.Header.GetRevision()))(&op)
		all, err := kv.Do(ctx, op)
		if err != nil {
			return err
		}
		found.Count = int64(len(all.Get().Kvs))
	}
	if o.countOnly {
		found.Kvs, found.More = nil, false
	}
	return nil
}

// ignoredByCount reports whether there are filters by revision. The count of the server
// ignores them.
func (o *getOptions) ignoredByCount() bool {
	return o.minCreate > 0 || o.maxCreate > 0 || o.minMod > 0 || o.maxMod > 0
}

// checkNative refuses flags that the format does not support. Upstream refuses them
// after the request, see printUpstream.
func (o *getOptions) checkNative(t *tree) error {
	switch {
	case t.upstream():
		return nil
	case (o.raw || o.null || o.valueOnly) && (t.Format != output.Simple || t.wantsTable()):
		return cli.Usagef("--raw, --null and --print-value-only require -o simple, which also overrides ETCDKIT_OUTPUT")
	case o.raw && (o.null || o.keysOnly || o.countOnly):
		return cli.Usagef("--raw cannot be used with --null, --keys-only or --count-only")
	case o.keysOnly && o.valueOnly:
		return cli.Usagef("--keys-only cannot be used with --print-value-only")
	case o.countOnly && t.wantsTable():
		return cli.Usagef("--count-only cannot be used with -o table or -o wide")
	case o.text && t.Format != output.JSON && t.Format != output.YAML:
		return cli.Usagef("--text requires -o json or -o yaml")
	case o.raw && t.OutTTY:
		return cli.Usagef("refusing to write binary data to a terminal: redirect standard output")
	}
	return nil
}

// op returns the request and its sort order, which an Op does not expose.
func (o *getOptions) op(t *tree, args []string) (op clientv3.Op, sort clientv3.SortOption, err error) {
	if len(args) == 0 {
		return op, sort, badArgs("get command needs one argument as key and an optional argument as range_end")
	}
	if o.prefix && o.fromKey {
		return op, sort, errPrefixAndFromKey()
	}
	if o.keysOnly && o.countOnly {
		return op, sort, reworded(badArgs("`--keys-only` and `--count-only` cannot be set at the same time, choose one"),
			"--keys-only and --count-only cannot be used together")
	}
	serializable, err := isSerializable(o.consistency)
	if err != nil {
		return op, sort, err
	}
	if len(args) > 1 && (o.prefix || o.fromKey) {
		return op, sort, errRangeAndPrefix()
	}
	if err := t.tooMany(args, 2); err != nil {
		return op, sort, err
	}
	key, opts := keyRange(args, o.prefix, o.fromKey)
	opts = append(opts, clientv3.WithLimit(o.limit), clientv3.WithRev(max(o.rev, 0)))
	if serializable {
		opts = append(opts, clientv3.WithSerializable())
	}
	sort, err = o.sort()
	if err != nil {
		return op, sort, err
	}
	filters, err := o.filters()
	if err != nil {
		return op, sort, err
	}
	opts = append(opts, clientv3.WithSort(sort.Target, sort.Order))
	return clientv3.OpGet(key, append(opts, filters...)...), sort, nil
}

// sort returns the requested order. Keys arrive in ascending order by default.
func (o *getOptions) sort() (sort clientv3.SortOption, err error) {
	var ok bool
	sort.Order, ok = map[string]clientv3.SortOrder{
		"": clientv3.SortNone, "ASCEND": clientv3.SortAscend, "DESCEND": clientv3.SortDescend,
	}[strings.ToUpper(o.order)]
	if !ok {
		return sort, reworded(codedf(exitBadFeature, "bad sort order %v", o.order), "invalid --order %q: want ASCEND or DESCEND", o.order)
	}
	sort.Target, ok = map[string]clientv3.SortTarget{
		"": clientv3.SortByKey, "KEY": clientv3.SortByKey, "CREATE": clientv3.SortByCreateRevision,
		"MODIFY": clientv3.SortByModRevision, "VALUE": clientv3.SortByValue, "VERSION": clientv3.SortByVersion,
	}[strings.ToUpper(o.sortBy)]
	if !ok {
		return sort, reworded(codedf(exitBadFeature, "bad sort target %v", o.sortBy),
			"invalid --sort-by %q: want CREATE, KEY, MODIFY, VALUE or VERSION", o.sortBy)
	}
	if sort.Target == clientv3.SortByKey && sort.Order == clientv3.SortAscend {
		sort.Order = clientv3.SortNone
	}
	return sort, nil
}

// filters returns the options that select a part of the range.
func (o *getOptions) filters() ([]clientv3.OpOption, error) {
	var opts []clientv3.OpOption
	if o.keysOnly || (o.countOnly && o.countKeys) {
		opts = append(opts, clientv3.WithKeysOnly())
	}
	if o.countOnly && !o.countKeys {
		opts = append(opts, clientv3.WithCountOnly())
	}
	if o.minCreate > 0 {
		opts = append(opts, clientv3.WithMinCreateRev(o.minCreate))
	}
	if o.maxCreate > 0 {
		if o.minCreate > o.maxCreate {
			return nil, reworded(codedf(exitBadFeature, "getMinCreateRev(=%v) > getMaxCreateRev(=%v)", o.minCreate, o.maxCreate),
				"--min-create-rev %d is greater than --max-create-rev %d", o.minCreate, o.maxCreate)
		}
		opts = append(opts, clientv3.WithMaxCreateRev(o.maxCreate))
	}
	if o.minMod > 0 {
		opts = append(opts, clientv3.WithMinModRev(o.minMod))
	}
	if o.maxMod > 0 {
		if o.minMod > o.maxMod {
			return nil, reworded(codedf(exitBadFeature, "getMinModRev(=%v) > getMaxModRev(=%v)", o.minMod, o.maxMod),
				"--min-mod-rev %d is greater than --max-mod-rev %d", o.minMod, o.maxMod)
		}
		opts = append(opts, clientv3.WithMaxModRev(o.maxMod))
	}
	return opts, nil
}

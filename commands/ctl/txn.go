package ctl

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/output"
)

const txnHelp = `Runs a transaction that it reads from standard input as three lists: the
conditions, the requests to run if all conditions are true, and the requests to
run otherwise. Each list ends with exactly one empty line, which is optional after
the third list. Text after that list is an error.

A condition is TARGET("KEY") OP "VALUE". TARGET is value, version, create, mod
or lease (in hexadecimal). OP is =, !=, < or >. A request is a get, put or del
with its arguments and flags. Quoted text can contain spaces and newlines.

  etcdkit txn < transaction.txt
  printf '%s\n' 'mod("a") = "0"' '' 'put a 1' '' 'get a' '' | etcdkit txn

The transaction can also be JSON in the format of etcd's gateway, with the
fields compare, success and failure, and with keys and values in base64.

The first line of the output is SUCCESS or FAILURE, depending on which list ran.
A transaction that changes Kubernetes objects or deletes all keys requires
--yes.

Exit codes: 0 done, SUCCESS or FAILURE; 1 failed; 2 not a valid transaction; 5
not confirmed.`

func newTxnCmd(t *tree) *cobra.Command {
	var interactive bool
	cmd := &cobra.Command{
		Annotations: app.Changes(0, app.Guarded),
		Use:         "txn [options]",
		Short:       "Run requests in one transaction, depending on conditions",
		Long:        t.details(txnHelp),
		GroupID:     groupKV,
		RunE:        t.run(func(ctx context.Context, args []string) error { return runTxn(ctx, t, args, interactive) }),
	}
	cmd.Flags().BoolVarP(&interactive, "interactive", "i", false, "ask for each part of the transaction")
	return t.offer(cmd, output.Fields, output.Protobuf)
}

func runTxn(ctx context.Context, t *tree, args []string, interactive bool) error {
	if len(args) != 0 {
		return badArgs("txn command does not accept argument")
	}
	client, err := t.client(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	tx, err := t.readTxn(ctx, interactive)
	if err != nil {
		return err
	}
	if !t.upstream() {
		if err := t.guardTxn(ctx, client, tx); err != nil {
			return err
		}
	}
	ctx, cancel := t.nativeTimeout(ctx)
	defer cancel()
	resp, err := client.Txn(ctx).If(tx.compares...).Then(tx.success...).Else(tx.failure...).Commit()
	if err != nil {
		return err
	}
	return t.print(t.txnResult((*pb.TxnResponse)(resp)))
}

// guardTxn runs the guard of the writes, whose cost grows with their number. So for a long transaction, it first sends as
// many trivial reads, which etcd refuses if it would refuse the transaction.
func (t *tree) guardTxn(ctx context.Context, client *clientv3.Client, tx transaction) error {
	if n := max(len(tx.success), len(tx.failure)); n > guardsAtOnce && !t.Global.Yes {
		reads := slices.Repeat([]clientv3.Op{clientv3.OpGet("\x00", clientv3.WithCountOnly(), clientv3.WithSerializable())}, n)
		ctx, cancel := t.Timeout(ctx)
		defer cancel()
		if _, err := client.Txn(ctx).Else(reads...).Commit(); etcd.Is(err, rpctypes.ErrTooManyOps) {
			return err
		}
	}
	return t.guard(ctx, client, true, slices.Concat(tx.success, tx.failure)...)
}

// transaction is the transaction read from standard input.
type transaction struct {
	compares         []clientv3.Cmp
	success, failure []clientv3.Op
}

func (t *tree) readTxn(ctx context.Context, interactive bool) (tx transaction, err error) {
	in := bufio.NewReader(t.limited(t.Input()))
	typed := false
	prompt := func(list, example string) {
		if interactive {
			fmt.Fprintln(t.Out, list)
		}
		if typed {
			output.Remark(t.Screen(t.Err), "such as "+example)
		}
	}
	if !interactive {
		t.NoteTyping("the transaction")
	} else if lines, restore := t.editor(); lines != nil {
		defer restore()
		in, typed = bufio.NewReader(lines), true
	}
	if !t.upstream() && !interactive {
		if first, _, err := in.ReadRune(); err == nil && string(first) != text.BOM {
			_ = in.UnreadRune() // never fails after ReadRune
		}
		if first, err := in.Peek(1); err == nil && first[0] == '{' { // JSON: no condition begins like this
			return readTxnJSON(in)
		}
	}
	parser := &txnParser{t: t, in: in, typed: typed}
	prompt("compares:", `value("KEY") = "TEXT", one on each line; an empty line continues`)
	tx.compares, err = parser.compares()
	if err != nil {
		return tx, err
	}
	prompt("success requests (get, put, del):", "put KEY VALUE; an empty line continues")
	tx.success, err = parser.ops(ctx)
	if err != nil {
		return tx, err
	}
	prompt("failure requests (get, put, del):", "get KEY; an empty line sends the transaction")
	tx.failure, err = parser.ops(ctx)
	if err != nil || t.upstream() || t.InTTY || typed {
		return tx, err
	}
	return tx, parser.refuseSurplus(ctx)
}

func (t *tree) txnResult(r *pb.TxnResponse) result {
	v := t.kvView()
	return result{
		json: newTxnJSON(r), proto: r,
		simple: func(w io.Writer) { v.txnSimple(w, r) },
		exact:  true,
		fields: func(w io.Writer) { v.txnFields(w, r) },
	}
}

func (v kvView) txnSimple(w io.Writer, r *pb.TxnResponse) {
	verdict := "FAILURE"
	if r.GetSucceeded() {
		verdict = "SUCCESS"
	}
	fmt.Fprintln(w, verdict)
	for _, op := range r.GetResponses() {
		fmt.Fprintln(w)
		switch {
		case op.GetResponseDeleteRange() != nil:
			v.delSimple(w, op.GetResponseDeleteRange())
		case op.GetResponsePut() != nil:
			v.putSimple(w, op.GetResponsePut())
		case op.GetResponseRange() != nil:
			v.getSimple(w, op.GetResponseRange())
		default:
			fmt.Fprintf(w, "unexpected response %+v\n", op)
		}
	}
}

func (v kvView) txnFields(w io.Writer, r *pb.TxnResponse) {
	v.header(w, r.GetHeader())
	fmt.Fprintln(w, `"Succeeded" :`, r.GetSucceeded())
	for _, op := range r.GetResponses() {
		switch {
		case op.GetResponseDeleteRange() != nil:
			v.delFields(w, op.GetResponseDeleteRange())
		case op.GetResponsePut() != nil:
			v.putFields(w, op.GetResponsePut())
		case op.GetResponseRange() != nil:
			v.getFields(w, op.GetResponseRange())
		default:
			fmt.Fprintf(w, "\"Unknown\" : %q\n", fmt.Sprintf("%+v", op.GetResponse()))
		}
	}
}

// txnJSON is the response in upstream's JSON, which names the fields of the oneof.
type txnJSON struct {
	Header    *pb.ResponseHeader `json:"header,omitempty"`
	Succeeded bool               `json:"succeeded,omitempty"`
	Responses []txnOpJSON        `json:"responses,omitempty"`
}

type txnOpJSON struct {
	Response struct {
		Range       *pb.RangeResponse       `json:"response_range,omitempty"`
		Put         *pb.PutResponse         `json:"response_put,omitempty"`
		DeleteRange *pb.DeleteRangeResponse `json:"response_delete_range,omitempty"`
		Txn         *txnJSON                `json:"response_txn,omitempty"`
	}
}

func newTxnJSON(r *pb.TxnResponse) *txnJSON {
	all := &txnJSON{Header: r.GetHeader(), Succeeded: r.GetSucceeded()}
	for _, op := range r.GetResponses() {
		var one txnOpJSON
		one.Response.Range = op.GetResponseRange()
		one.Response.Put = op.GetResponsePut()
		one.Response.DeleteRange = op.GetResponseDeleteRange()
		if nested := op.GetResponseTxn(); nested != nil {
			one.Response.Txn = newTxnJSON(nested)
		}
		all.Responses = append(all.Responses, one)
	}
	return all
}

// errInput marks err as an invalid transaction.
func errInput(err error) error { return coded(exitInvalidInput, err) }

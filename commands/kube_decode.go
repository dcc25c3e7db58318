package commands

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
)

const kubeDecodeHelp = `Decodes the value of an etcd key, or all values in the output of "get -w json",
and prints the objects as the API server would. Reads FILE, or standard input:
"etcdkit get KEY --raw | etcdkit kube decode".
Fields that etcdkit does not know are shown by their number.

The values in Secrets are replaced by their size, such as "<13 bytes>", and so are
all their annotations, which may have a copy of them.

Exit codes: 0 decoded; 2 wrong usage; 4 a value is encrypted, damaged or not a
Kubernetes object. The others are printed.`

// maxDecodeInput bounds the input of kube decode.
const maxDecodeInput = 1 << 30

func newKubeDecodeCmd(a *app.App) *cobra.Command {
	var shown shownFields
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgFile),
		Use:         "decode [FILE]", Short: "Decode values that were read from etcd", Long: kubeDecodeHelp,
		Example: "  etcdkit kube decode pod.bin\n  etcdkit kube decode response.json -o json",
		Args:    app.Named(cobra.MaximumNArgs(1)),
		RunE: a.Run(func(ctx context.Context, args []string) error {
			if err := shown.confirm(a); err != nil {
				return err
			}
			name, input, err := readDecodeInput(a, args)
			if err != nil {
				return err
			}
			return decodeValues(ctx, a, storedValues(name, input), shown)
		}),
	}
	shown.bind(cmd)
	return app.Formats(cmd, output.Simple, output.YAML, output.JSON)
}

func readDecodeInput(a *app.App, args []string) (name string, input []byte, err error) {
	if len(args) > 0 && args[0] != "-" {
		input, err = a.ReadFile(args[0], maxDecodeInput)
		return args[0], input, err
	}
	input, err = io.ReadAll(io.LimitReader(a.Input(), maxDecodeInput+1))
	if err == nil && len(input) > maxDecodeInput {
		err = fmt.Errorf("standard input is larger than %s", output.Bytes(maxDecodeInput))
	}
	return "standard input", input, err
}

// storedValue is the value of a key.
type storedValue struct {
	Key, Value []byte
}

// storedValues returns the values in the JSON of a get command, or input as the
// only value.
func storedValues(name string, input []byte) []storedValue {
	var response struct {
		Kind string
		KVs  []storedValue
	}
	if json.Unmarshal(input, &response) == nil && response.Kind == "" && response.KVs != nil {
		return response.KVs
	}
	return []storedValue{{Key: []byte(name), Value: input}}
}

// decodeValues prints the objects. A value that cannot be decoded is a warning, and
// an error at the end.
func decodeValues(ctx context.Context, a *app.App, values []storedValue, shown shownFields) error {
	decode := objects.NewDecoder().Decode
	if !shown.secrets {
		decode = decoderWithKeys(ctx, values)
	}
	var decoded []any
	encrypted := false
	for _, v := range values {
		o, err := decode(string(v.Key), v.Value)
		if err != nil { // etcdctl prints a line break after a value
			if line, ok := bytes.CutSuffix(v.Value, []byte("\n")); ok {
				if again, err2 := decode(string(v.Key), line); err2 == nil {
					o, err = again, nil
				}
			}
		}
		encrypted = encrypted || isEncrypted(err)
		if err != nil && len(values) == 1 {
			return cli.CannotTell(adviseGet(err, encrypted))
		}
		if err != nil {
			a.Warn("%v", err)
			continue
		}
		shown.apply(o)
		decoded = append(decoded, o.Fields)
	}
	var err error
	if failed := len(values) - len(decoded); failed > 0 {
		err = cli.CannotTell(adviseGet(fmt.Errorf("%d of %s could not be decoded", failed, output.Count(len(values), "value")), encrypted))
	}
	return errors.Join(a.Print(objectsView(decoded)), err)
}

// adviseGet adds a hint to an error about encrypted values: this command has only their bytes.
func adviseGet(err error, encrypted bool) error {
	if !encrypted {
		return err
	}
	return hint.With(err, "to decrypt an object, read it from etcd:\n  etcdkit kube get KEY -o yaml --encryption-config FILE")
}

// decoderWithKeys returns a function that decodes a value. It refuses an object that does not
// belong to its key, because nothing says what is secret in it.
func decoderWithKeys(ctx context.Context, values []storedValue) func(key string, value []byte) (*objects.Object, error) {
	d, found := objects.NewDecoder(), new(kube.Finder)
	for _, v := range values {
		found.Add(v.Key, v.Value)
	}
	r := &objects.Reader{Prefixes: append(found.Prefixes(), kube.UsualPrefixes()...)}
	return func(key string, value []byte) (*objects.Object, error) {
		if item, ok := r.Item(ctx, &keyspace.Record{Key: []byte(key), Value: value}); ok {
			return item.Decode(d)
		}
		return d.Decode(key, value)
	}
}

// objectsView shows one object as it is and several as a list, as kubectl does.
func objectsView(decoded []any) output.Result {
	view := objects.Fields{
		{Name: "apiVersion", Value: "v1"}, {Name: "kind", Value: "List"}, {Name: "items", Value: append([]any{}, decoded...)},
	}
	if len(decoded) == 1 {
		view, _ = decoded[0].(objects.Fields)
	}
	simple := func(w io.Writer) error { return output.YAML.Print(w, output.Result{JSON: view}) }
	indented := func(w io.Writer) error {
		text, err := indentedJSON(view, "")
		if err != nil {
			return err
		}
		_, err = w.Write(append(text, '\n'))
		return err
	}
	return output.Result{JSON: view, Other: map[output.Format]func(io.Writer) error{output.Simple: simple, output.JSON: indented}}
}

package kube

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
)

const kubeDecodeHelp = `Decodes the value of an etcd key, or all values in the output of "get -o json",
and prints the objects as the API server would. Reads FILE, or standard input:
"etcdkit get KEY --raw | etcdkit kube decode".
Fields that etcdkit does not know are shown by their number.

--encryption-config decrypts values. A single encrypted value counts as a Secret.
Other resources, and the providers aesgcm and KMS, also need its --etcd-key.

The values in Secrets are replaced by their size, such as "<13 bytes>", and so are
all their annotations, which may have a copy of them.

Exit codes: 0 decoded; 2 wrong usage, or an object of more than 50,000 values
without -o json; 4 a value is encrypted, damaged or not a Kubernetes object; the
others are printed.`

type kubeDecodeOptions struct {
	ShownFields
	config, etcdKey string
}

func newKubeDecodeCmd(a *app.App) *cobra.Command {
	var o kubeDecodeOptions
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgFile).FlagTakes("etcd-key", app.ArgKey),
		Use:         "decode [FILE]", Short: "Decode values that were read from etcd", Long: kubeDecodeHelp,
		Example: "  etcdkit kube decode pod.bin\n  etcdkit kube decode response.json -o json",
		Args:    app.Named(cobra.MaximumNArgs(1)),
		RunE:    a.Run(func(ctx context.Context, args []string) error { return o.run(ctx, a, args) }),
	}
	o.bind(cmd)
	sources.BindEncryptionConfig(cmd, &o.config)
	cmd.Flags().StringVar(&o.etcdKey, "etcd-key", "", "etcd key of a single value, such as /registry/secrets/shop/tls, to decrypt it")
	return app.Formats(cmd, output.Simple, output.YAML, output.JSON)
}

func (o *kubeDecodeOptions) run(ctx context.Context, a *app.App, args []string) (err error) {
	if err := o.confirm(a); err != nil {
		return err
	}
	opener, closeOpener, err := sources.OpenerOf(ctx, a, o.config)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, closeOpener()) }()
	name, input, err := readDecodeInput(a, args)
	if err != nil {
		return err
	}
	if a.Format == output.Simple {
		a.Format = output.YAML
	}
	return o.decodeValues(ctx, a, storedValues(cmp.Or(o.etcdKey, name), input), opener)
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
func (o *kubeDecodeOptions) decodeValues(ctx context.Context, a *app.App, values []storedValue, opener objects.Opener) error {
	decode := o.decoder(ctx, values, opener)
	var decoded []*objects.Object
	encrypted := false
	for _, v := range values {
		object, err := decode(string(v.Key), v.Value)
		if err != nil { // etcdctl prints a line break after a value
			if line, ok := bytes.CutSuffix(v.Value, []byte("\n")); ok {
				if again, err2 := decode(string(v.Key), line); err2 == nil {
					object, err = again, nil
				}
			}
		}
		encrypted = encrypted || (err != nil && kube.Classify(v.Value).Format == kube.Encrypted)
		if err != nil && len(values) == 1 {
			return cli.CannotTell(o.advise(err, encrypted))
		}
		if err != nil {
			a.Warn("%v", err)
			continue
		}
		o.Apply(object)
		if a.Format == output.YAML && countValues(object.Fields) > maxYAMLValues {
			return cli.Usage(hint.With(fmt.Errorf("%s has more than %s, which take too much memory as YAML",
				output.Printable(kube.ShownKey(v.Key)), output.Count(maxYAMLValues, "value")), "add -o json"))
		}
		decoded = append(decoded, object)
	}
	var err error
	if failed := len(values) - len(decoded); failed > 0 {
		err = cli.CannotTell(o.advise(fmt.Errorf("%d of %s could not be decoded", failed, output.Count(len(values), "value")), encrypted))
	}
	return errors.Join(app.Unread(printDecoded(a, decoded)), err)
}

// advise adds a hint to an error about encrypted values.
func (o *kubeDecodeOptions) advise(err error, encrypted bool) error {
	if encrypted && o.config != "" {
		return hint.With(err, "use the configuration with which the API server wrote the object; for a single value, also name its key with --etcd-key")
	}
	return sources.AdviseEncrypted(err, encrypted, "")
}

// decoder returns a function that decodes a value. Unless secrets are shown, it refuses an object that does not
// belong to its key, because nothing says what is secret in it.
func (o *kubeDecodeOptions) decoder(ctx context.Context, values []storedValue, opener objects.Opener) func(key string, value []byte) (*objects.Object, error) {
	d, found := objects.NewDecoder(), new(kube.Finder)
	for _, v := range values {
		found.Add(v.Key, v.Value)
	}
	r := &objects.Reader{Prefixes: append(found.Prefixes(), kube.UsualPrefixes()...), Opener: opener}
	return func(key string, value []byte) (*objects.Object, error) {
		record := &keyspace.Record{Key: []byte(key), Value: value}
		item, ok := r.Item(ctx, record)
		if !ok {
			item, ok = r.Secret(ctx, record)
		}
		switch {
		case !ok:
			return d.Decode(key, value)
		case o.secrets && item.Err == nil:
			return d.Decode(key, item.Value)
		}
		return item.Decode(d)
	}
}

// maxYAMLValues bounds an object that is printed as YAML, whose library needs about a kilobyte for each value.
const maxYAMLValues = 50_000

// countValues returns the number of scalars, lists and maps in a value.
func countValues(value any) int {
	count := 1
	switch value := value.(type) {
	case objects.Fields:
		for _, field := range value {
			count += countValues(field.Value)
		}
	case []any:
		for _, item := range value {
			count += countValues(item)
		}
	}
	return count
}

// printDecoded shows one object as it is and several as a list, as kubectl does.
func printDecoded(a *app.App, decoded []*objects.Object) error {
	if len(decoded) == 1 { // it may be large
		a.SaveMemory()
	}
	list := newObjectList(a, len(decoded) == 1)
	for _, object := range decoded {
		text, err := list.format.object(object)
		if err == nil {
			err = list.write(text)
		}
		if err != nil {
			return err
		}
	}
	return list.End()
}

package kube

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"regexp"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Limits of the input of kube decode, in bytes.
const (
	maxDecodeInput = 1 << 30
	// maxUnknownStream applies to a pipe or a device, which may never end, unless it carries the output of get.
	maxUnknownStream = 100 << 20
)

// readDecodeInput reads the file in args, or else standard input.
func readDecodeInput(a *app.App, args []string) (name string, input []byte, err error) {
	name = "standard input"
	in := a.Input()
	file, _ := a.In.(*os.File)
	if len(args) > 0 && args[0] != "-" {
		name = args[0]
		file, err = cli.Interruptible(a.Env, func() (*os.File, error) { return os.Open(args[0]) }) //nolint:forbidigo // it may be a pipe, and readStream has a limit
		if err != nil {
			return name, nil, err
		}
		defer file.Close()
		in = a.InputFrom(file)
	} else {
		a.NoteTyping("the value")
	}
	if info, statErr := file.Stat(); statErr == nil && info.Mode().IsRegular() { // a nil file returns an error
		input, err = cli.Interruptible(a.Env, func() ([]byte, error) { return regular.ReadAtMost(file, maxDecodeInput) })
	} else {
		a.SaveMemory()
		input, err = readStream(name, in)
	}
	return name, input, err
}

// readStream reads an input of unknown size.
func readStream(name string, in io.Reader) ([]byte, error) {
	const enoughToRecognize = 64
	start, err := io.ReadAll(io.LimitReader(in, enoughToRecognize))
	if err != nil || len(start) < enoughToRecognize {
		return start, err
	}
	limit := int64(maxUnknownStream)
	if regexp.MustCompile(`^\{\s*"header":\s*\{\s*"cluster_id"`).Match(start) {
		limit = maxDecodeInput
	}
	input, fits, err := regular.ReadUpTo(io.MultiReader(bytes.NewReader(start), in), limit)
	if !fits {
		return nil, hint.With(fmt.Errorf("%s is larger than %s", name, output.Bytes(limit)),
			"pass a file of up to %s, or read the objects directly:%s", output.Bytes(maxDecodeInput), hint.Command("etcdkit", "kube", "get", "RESOURCE"))
	}
	return input, err
}

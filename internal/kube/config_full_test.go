//go:build full

package kube

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"testing"
)

// The loader of the API server has a module of its own, because the program must not depend on it.
func TestTheAPIServerAgrees(t *testing.T) {
	samples, texts := sampleConfigs(), map[string]string{}
	for name, sample := range samples {
		texts[name] = sample.text
	}
	input, err := json.Marshal(texts)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "go", "run", "./load", t.TempDir())
	cmd.Dir, cmd.Stdin, cmd.Stderr = "testdata/seal", bytes.NewReader(input), os.Stderr
	output, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	var refusals map[string]string
	if err := json.Unmarshal(output, &refusals); err != nil {
		t.Fatal(err)
	}
	for name, sample := range samples {
		if refusal, refused := refusals[name]; refused != (sample.want != bothAccept) {
			t.Errorf("%s: the API server says %q", name, refusal)
		}
	}
}

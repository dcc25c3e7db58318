// Command schema writes the schema of the objects that Kubernetes stores in etcd. It
// reads the .proto files of Kubernetes' API modules, which have the numbers and
// types of the fields, and the Go types beside them, whose tags say how the API
// server writes the same fields as JSON. Older modules add what newer ones have
// removed, because an upgraded cluster may still store it.
//
// The command is a separate module. It only reads files and compiles no package
// of Kubernetes. The checksum database of Go verifies what it downloads.
//
//	go run . [-check] FILE
//
// It writes FILE for people and reviews, and FILE.zst, which package schema embeds.
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"

	"github.com/klauspost/compress/zstd"
)

// modules are the sources, the newest of each path first: one release of every
// minor version that the module proxy has.
var modules = []struct {
	path     string
	versions []string
}{
	{"k8s.io/apimachinery", []string{"v0.38.0", "v0.30.14", "v0.23.16", "v0.20.6", "v0.17.5"}},
	{"k8s.io/api", []string{
		"v0.38.0", "v0.37.4", "v0.36.8", "v0.35.12", "v0.34.13", "v0.33.13", "v0.32.13", "v0.31.14", "v0.30.14", "v0.29.15", "v0.28.6",
		"v0.27.4", "v0.26.9", "v0.25.9", "v0.24.3", "v0.23.16", "v0.22.5", "v0.21.1", "v0.20.6", "v0.19.16", "v0.17.5", "v0.16.15",
	}},
	{"k8s.io/apiextensions-api", []string{"v0.38.0"}}, // since 1.38, it has the types of the next one
	{"k8s.io/apiextensions-apiserver", []string{"v0.37.4", "v0.30.14", "v0.24.2"}},
	{"k8s.io/kube-aggregator", []string{"v0.38.0", "v0.28.6"}},
	{"github.com/openshift/api", []string{"v3.9.0+incompatible"}},
}

func main() {
	check := flag.Bool("check", false, "fail if FILE is out of date, and write nothing")
	flag.Parse()
	if err := run(flag.Arg(0), *check); err != nil {
		fmt.Fprintln(os.Stderr, "gen:", err)
		os.Exit(1)
	}
}

func run(path string, check bool) error {
	if path == "" {
		return errors.New("name the file to write")
	}
	dirs, err := download()
	if err != nil {
		return err
	}
	all := make(schema)
	for _, dir := range dirs {
		found, err := readModule(dir)
		if err != nil {
			return err
		}
		all.merge(found)
	}
	text, err := all.text()
	if err != nil {
		return err
	}
	if !check {
		return write(path, text)
	}
	if now, err := os.ReadFile(path); err != nil || !bytes.Equal(now, text) {
		return errors.Join(err, fmt.Errorf("%s is out of date: run make gen-kube", path))
	}
	return nil
}

func write(path string, text []byte) error {
	enc, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedBestCompression), zstd.WithEncoderConcurrency(1))
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(path, text, 0o644), os.WriteFile(path+".zst", enc.EncodeAll(text, nil), 0o644))
}

// download returns the folders of the modules in the module cache, in their order.
func download() (dirs []string, err error) {
	args := []string{"mod", "download", "-json"}
	for _, m := range modules {
		for _, version := range m.versions {
			args = append(args, m.path+"@"+version)
		}
	}
	out, failed := exec.Command("go", args...).Output() // the JSON says more about an error
	found := make(map[string]string)
	for dec := json.NewDecoder(bytes.NewReader(out)); dec.More(); {
		var m struct{ Path, Version, Dir, Error string }
		if err := dec.Decode(&m); err != nil {
			return nil, err
		}
		if m.Error != "" {
			return nil, fmt.Errorf("download %s: %s", m.Path, m.Error)
		}
		found[m.Path+"@"+m.Version] = m.Dir
	}
	if failed != nil {
		return nil, fmt.Errorf("go mod download: %w", failed)
	}
	for _, module := range args[3:] {
		dirs = append(dirs, found[module])
	}
	return dirs, nil
}

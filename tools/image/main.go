// Command image writes a container image of etcdkit to a folder, as an OCI layout. It needs
// neither a container engine nor a base image. The same programs always give the same image.
//
//	image -version v1.2.3 -created 1767225600 -docs FOLDER -o FOLDER linux/amd64=PROGRAM...
package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"encoding/pem"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// Paths inside the image.
const (
	program   = "usr/bin/etcdkit"
	roots     = "etc/ssl/certs/ca-certificates.crt"
	timeZones = "usr/share/zoneinfo/"
	docs      = "usr/share/doc/etcdkit/"
	nobody    = "65532:65532" // the usual user of images without a shell
)

// release is what all platforms of an image share.
type release struct {
	version, revision string
	created           time.Time
	docs              string // folder with the licences and the list of modules
}

func main() {
	var r release
	var created string
	flag.StringVar(&r.version, "version", "", "version of the program")
	flag.StringVar(&r.revision, "revision", "", "commit of the program")
	flag.StringVar(&r.docs, "docs", "", "folder with the licences and the list of modules")
	flag.StringVar(&created, "created", "0", "time of the commit, in seconds since 1970")
	out := flag.String("o", "", "folder to create")
	flag.Parse()
	seconds, err := strconv.ParseInt(created, 10, 64)
	if err == nil {
		r.created = time.Unix(seconds, 0).UTC()
		err = r.write(*out, flag.Args())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "image:", err)
		os.Exit(1)
	}
}

// write writes an index with an image for each PLATFORM=PROGRAM.
func (r release) write(out string, programs []string) error {
	if out == "" || len(programs) == 0 {
		return fmt.Errorf("want -o FOLDER and at least one PLATFORM=PROGRAM")
	}
	index := mutate.IndexMediaType(empty.Index, types.OCIImageIndex)
	for _, arg := range programs {
		name, path, _ := strings.Cut(arg, "=")
		platform, err := v1.ParsePlatform(name)
		if err != nil || path == "" {
			return fmt.Errorf("%q is not PLATFORM=PROGRAM", arg)
		}
		image, err := r.image(platform, path)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: image, Descriptor: v1.Descriptor{Platform: platform}})
	}
	index = mutate.Annotations(index, r.labels()).(v1.ImageIndex)
	folder, err := layout.Write(out, empty.Index)
	if err != nil {
		return err
	}
	if err := folder.AppendIndex(index, layout.WithAnnotations(map[string]string{"org.opencontainers.image.ref.name": r.version})); err != nil {
		return err
	}
	digest, err := index.Digest()
	if err == nil {
		fmt.Println(digest)
	}
	return err
}

func (r release) labels() map[string]string {
	const prefix = "org.opencontainers.image."
	return map[string]string{
		prefix + "title":         "etcdkit",
		prefix + "description":   "Back up, check and repair etcd clusters, with all commands of etcdctl and etcdutl",
		prefix + "source":        "https://github.com/etcdkit/etcdkit",
		prefix + "documentation": "https://github.com/etcdkit/etcdkit/blob/main/docs/kubernetes.md",
		prefix + "licenses":      "Apache-2.0",
		prefix + "version":       r.version,
		prefix + "revision":      r.revision,
		prefix + "created":       r.created.Format(time.RFC3339),
	}
}

func (r release) image(platform *v1.Platform, path string) (v1.Image, error) {
	// The program is in a layer of its own: the other one seldom changes.
	base, err := r.layer(r.baseFiles)
	if err != nil {
		return nil, err
	}
	programs, err := r.layer(func(t *archive) error {
		t.file(program, 0o755, path)
		t.link("usr/bin/etcdctl", "etcdkit")
		t.link("usr/bin/etcdutl", "etcdkit")
		for _, name := range []string{"LICENSE", "NOTICE", "THIRD_PARTY_NOTICES.md", "sbom.cdx.json"} {
			t.file(docs+name, 0o644, filepath.Join(r.docs, name))
		}
		return t.err
	})
	if err != nil {
		return nil, err
	}
	image := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	image, err = mutate.Append(image,
		mutate.Addendum{Layer: base, History: v1.History{Created: v1.Time{Time: r.created}, CreatedBy: "certificates, time zones, users"}},
		mutate.Addendum{Layer: programs, History: v1.History{Created: v1.Time{Time: r.created}, CreatedBy: "etcdkit " + r.version}})
	if err != nil {
		return nil, err
	}
	config, err := image.ConfigFile()
	if err != nil {
		return nil, err
	}
	config = config.DeepCopy()
	config.OS, config.Architecture, config.Variant = platform.OS, platform.Architecture, platform.Variant
	config.Created = v1.Time{Time: r.created}
	config.Config = v1.Config{
		Entrypoint: []string{"/" + program},
		Env:        []string{"PATH=/usr/bin", "HOME=/tmp"},
		User:       nobody, WorkingDir: "/tmp", Labels: r.labels(),
	}
	return mutate.ConfigFile(image, config)
}

// baseFiles adds what a static program needs from a system.
func (r release) baseFiles(t *archive) error {
	t.time = time.Unix(0, 0) // releases share this layer
	for _, dir := range []string{"etc/", "etc/ssl/", "etc/ssl/certs/", "usr/", "usr/bin/", "usr/share/", "usr/share/doc/", docs} {
		t.folder(dir, 0o755)
	}
	t.folder("tmp/", 0o1777)
	t.text("etc/passwd", "root:x:0:0:root:/tmp:/sbin/nologin\nnonroot:x:65532:65532:nonroot:/tmp:/sbin/nologin\n")
	t.text("etc/group", "root:x:0:\nnonroot:x:65532:\n")
	var certificates bytes.Buffer
	for root := range bundle.Roots() {
		if root.Constraint != nil { // a file cannot express it
			continue
		}
		if err := pem.Encode(&certificates, &pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate}); err != nil {
			return err
		}
	}
	t.text(roots, certificates.String())
	return t.addTimeZones()
}

// addTimeZones unpacks the time zones of Go, because TZ ignores a zip file in ZONEINFO.
func (a *archive) addTimeZones() error {
	zones, err := zip.OpenReader(filepath.Join(runtime.GOROOT(), "lib", "time", "zoneinfo.zip"))
	if err != nil {
		return err
	}
	defer zones.Close()
	return fs.WalkDir(zones, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			a.folder(strings.TrimSuffix(timeZones+name+"/", "./"), 0o755)
			return a.err
		}
		content, err := fs.ReadFile(zones, name)
		if err != nil {
			return err
		}
		a.text(timeZones+name, string(content))
		return a.err
	})
}

// layer compresses the files that fill adds.
func (r release) layer(fill func(*archive) error) (v1.Layer, error) {
	var content bytes.Buffer
	t := &archive{Writer: tar.NewWriter(&content), time: r.created}
	if err := fill(t); err != nil {
		return nil, err
	}
	if err := t.Close(); err != nil {
		return nil, err
	}
	return tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(content.Bytes())), nil },
		tarball.WithMediaType(types.OCILayer))
}

// archive is a tar archive in which root owns all files. It keeps the first error.
type archive struct {
	*tar.Writer
	time time.Time
	err  error
}

func (a *archive) add(h *tar.Header, content string) {
	h.ModTime, h.Size = a.time, int64(len(content))
	if a.err == nil {
		a.err = a.WriteHeader(h)
	}
	if a.err == nil {
		_, a.err = io.WriteString(a, content)
	}
}

func (a *archive) folder(name string, mode int64) {
	a.add(&tar.Header{Typeflag: tar.TypeDir, Name: name, Mode: mode}, "")
}

func (a *archive) link(name, target string) {
	a.add(&tar.Header{Typeflag: tar.TypeSymlink, Name: name, Linkname: target, Mode: 0o777}, "")
}

func (a *archive) text(name, content string) {
	a.add(&tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: 0o644}, content)
}

// file adds a copy of a file.
func (a *archive) file(name string, mode int64, path string) {
	content, err := os.ReadFile(path)
	if err != nil {
		if a.err == nil {
			a.err = err
		}
		return
	}
	a.add(&tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: mode}, string(content))
}

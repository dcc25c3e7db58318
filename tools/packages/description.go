package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"text/template"
	"time"

	"github.com/goreleaser/nfpm/v2"
	"go.yaml.in/yaml/v3"
)

// A description is the part of goreleaser.yaml that describes the files for one platform.
// goreleaser itself would need longer to compile than etcdkit, so make dist reads the file without it.
type description struct {
	Archives []tarball      `yaml:"archives"`
	Packages []linuxPackage `yaml:"nfpms"`
}

type tarball struct {
	ID              string    `yaml:"id"`
	Name            string    `yaml:"name_template"`
	Formats         []string  `yaml:"formats"`
	FormatOverrides yaml.Node `yaml:"format_overrides"` // for other systems than Linux
	Program         fileInfo  `yaml:"builds_info"`
	Files           []struct {
		Source      string   `yaml:"src"`
		Destination string   `yaml:"dst"`
		StripParent bool     `yaml:"strip_parent"`
		Info        fileInfo `yaml:"info"`
	} `yaml:"files"`
}

type fileInfo struct {
	Owner string      `yaml:"owner"`
	Group string      `yaml:"group"`
	Mode  fs.FileMode `yaml:"mode"`
	Time  time.Time   `yaml:"mtime"`
}

// A linuxPackage has the settings of nfpm, which is also the library that goreleaser builds packages with.
type linuxPackage struct {
	nfpm.Info   `yaml:",inline"`
	ID          string   `yaml:"id"`
	PackageName string   `yaml:"package_name"`
	Formats     []string `yaml:"formats"`
	Bindir      string   `yaml:"bindir"`
}

// describe reads goreleaser.yaml. A setting that this program does not know is an error,
// because the files would otherwise differ from those of a release.
func (b build) describe() (tarball, linuxPackage, error) {
	text, err := b.expandedSections()
	if err != nil {
		return tarball{}, linuxPackage{}, fmt.Errorf("goreleaser.yaml: %w", err)
	}
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	decoder.KnownFields(true)
	var d description
	if err := decoder.Decode(&d); err != nil {
		return tarball{}, linuxPackage{}, fmt.Errorf("goreleaser.yaml: %w", err)
	}
	if len(d.Archives) != 1 || len(d.Packages) != 1 {
		return tarball{}, linuxPackage{}, errors.New("goreleaser.yaml: want one entry in archives, and one in nfpms")
	}
	return d.Archives[0], d.Packages[0], nil
}

// expandedSections returns the sections of a description, with values in place of their templates.
func (b build) expandedSections() ([]byte, error) {
	raw, err := os.ReadFile("goreleaser.yaml")
	if err != nil {
		return nil, err
	}
	var sections struct{ Archives, Nfpms yaml.Node }
	if err := yaml.Unmarshal(raw, &sections); err != nil {
		return nil, err
	}
	text, err := yaml.Marshal(&sections)
	if err != nil {
		return nil, err
	}
	envOrDefault := func(name, fallback string) string { return cmp.Or(os.Getenv(name), fallback) }
	parsed, err := template.New("").Option("missingkey=error").Funcs(template.FuncMap{"envOrDefault": envOrDefault}).Parse(string(text))
	if err != nil {
		return nil, err
	}
	var expanded bytes.Buffer
	err = parsed.Execute(&expanded, map[string]string{
		"ProjectName": project, "Version": b.version, "Os": "linux", "Arch": b.arch, "CommitDate": b.committed.Format(time.RFC3339),
	})
	return expanded.Bytes(), err
}

package settings

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// ContextSettings returns the flags that Changes stores, in the order in which a
// new context has them.
func ContextSettings() []string {
	return append(clusterSettings(), "insecure-transport", "insecure-discovery", "dial-timeout", "command-timeout",
		"keepalive-time", "keepalive-timeout", "max-request-bytes", "max-recv-bytes", NamespaceSetting, RepositorySetting)
}

// Changes returns the typed connection flags as settings of a context. Without typed endpoints,
// a new context gets the connection that other commands would use: that of the variables, or
// else the etcd of this node. Call Fill first.
func (f *Flags) Changes(isNew bool) (Context, error) {
	typed := f.Typed
	useVariables := isNew && !typed("endpoints") && !typed("discovery-srv") && !typed("discover")
	changes := Context{}
	for _, name := range ContextSettings() {
		if !typed(name) && (!useVariables || f.Origin(name).Source == FromDefault) {
			continue
		}
		var err error
		changes[name], err = f.storable(name)
		if err != nil {
			return nil, err
		}
	}
	return changes, f.complete(changes, isNew)
}

// complete adds what discovery finds to the settings of a context, and checks them.
func (f *Flags) complete(changes Context, isNew bool) error {
	typed := f.Typed
	needsCluster := (isNew || typed("discover")) && !changes.namesCluster()
	needsCertificates := typed("discover") && f.Discover != discoverAuto && typed("endpoints")
	hasCertificates := cmp.Or(changes.first("cacert"), changes.first("cert"), changes.first("key")) != ""
	if (needsCluster || needsCertificates) && !hasCertificates {
		if err := f.addDiscovered(changes); err != nil {
			return err
		}
	}
	if endpoints, ok := changes["endpoints"]; ok {
		if err := (etcd.Config{Endpoints: endpoints.Values}).CheckEndpoints(); err != nil {
			return err
		}
	}
	changes.removeRivals("endpoints", "discovery-srv")
	changes.removeRivals("password", "password-file", "auth-jwt-token")
	_, err := etcd.ParseResolve(changes["resolve"].Values)
	return err
}

// addDiscovered adds the certificates of this node, and its endpoints unless others are set.
func (f *Flags) addDiscovered(changes Context) error {
	if f.Discover == discoverNone {
		return nil
	}
	c, err := distro.Find(f.Root, f.Discover)
	switch {
	case err != nil && changes.namesCluster():
		return hint.With(err, "set --cacert, --cert and --key, or run the command with sudo on a node of the cluster")
	case err != nil:
		return hint.With(fmt.Errorf("no endpoints given: %w", err), "add --endpoints HOST:PORT, or run the command with sudo on a node of the cluster")
	case !changes.namesCluster():
		changes["endpoints"] = FileSetting{Values: c.Endpoints, List: true}
	}
	for name, path := range map[string]string{"cacert": c.TLS.CACert, "cert": c.TLS.Cert, "key": c.TLS.Key} {
		if path != "" {
			changes[name] = FileSetting{Values: []string{path}}
		}
	}
	return nil
}

// storable returns the value of a flag in a form that works in every folder and contains no
// secret.
func (f *Flags) storable(name string) (s FileSetting, err error) {
	s = ValueOf(f.filled.Lookup(name))
	if isClusterSetting(name) && !f.Typed(name) {
		s = f.setting(name)
	}
	if s.List {
		return FileSetting{Values: splitList(strings.Join(s.Values, ",")), List: true}, nil
	}
	text, variable := s.Values[0], f.Variable(name)
	switch {
	case strings.TrimSpace(text) == "":
		err = hint.With(fmt.Errorf("--%s is empty", name), "to remove the setting, use --unset %s", name)
	case variable != "" && Secret(name) && (name != "user" || strings.Contains(text, ":")):
		s.Values[0] = "env:" + variable
	case holdsPassword(name, s):
		err = hint.With(fmt.Errorf("--%s: refusing to store a secret in the configuration file", name),
			"use --password-file FILE, or refer to the secret with --%s file:PATH or env:NAME", name)
	case Secret(name) && strings.HasPrefix(text, "file:"):
		text, err = filepath.Abs(strings.TrimPrefix(text, "file:"))
		s.Values[0] = "file:" + text
	case !slices.Contains(fileSettings(), name):
	case isStream(text):
		err = fmt.Errorf("--%s %s exists only while this command runs: name a file", name, text)
	default:
		s.Values[0], err = filepath.Abs(text)
	}
	return s, err
}

func fileSettings() []string { return []string{"cacert", "cert", "key", "password-file"} }

// removeRivals marks the other settings for removal if one of them is set, because an old one
// could take precedence over the new one.
func (c Context) removeRivals(names ...string) {
	if !slices.ContainsFunc(names, func(name string) bool { return c.first(name) != "" }) {
		return
	}
	for _, name := range names {
		if c.first(name) == "" {
			c[name] = FileSetting{}
		}
	}
}

// first returns the first value of a setting, or "".
func (c Context) first(name string) string {
	if values := c[name].Values; len(values) > 0 {
		return values[0]
	}
	return ""
}

// Files returns the paths of the files that the settings name.
func (c Context) Files() (paths []string) {
	for _, name := range ContextSettings() {
		path, isFile := strings.CutPrefix(c.first(name), "file:")
		if path != "" && ((isFile && Secret(name)) || slices.Contains(fileSettings(), name)) {
			paths = append(paths, path)
		}
	}
	return paths
}

// Shown returns the settings without their secrets.
func (c Context) Shown() map[string]string {
	shown := map[string]string{}
	for name, s := range c {
		shown[name] = strings.Join(s.Values, ",")
		if !refersElsewhere(s) {
			shown[name] = redactValue(name, shown[name])
		}
	}
	return shown
}

package ctl

import (
	"context"
	"strings"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/etcd/mirror"
)

// guardMirrorQuota refuses a first copy that does not fit the quota of the destination.
func (t *tree) guardMirrorQuota(ctx context.Context, m *mirror.Mirror, dest etcd.Config) error {
	if t.Global.IgnoreSpace {
		return nil
	}
	quota, err := t.QuotaOf(ctx, dest, t.destinationFlags(dest))
	if err != nil {
		return aboutDestination(err)
	}
	if most, isKnown := m.MostLoad(ctx); isKnown && quota.Fits(most) { // no need to read all keys twice
		return nil
	}
	load, err := m.Measure(ctx)
	if err != nil {
		return err
	}
	return quota.Admit(ctx, load)
}

// destinationFlags returns the flags with which another command reaches the destination. They have no password.
func (t *tree) destinationFlags(dest etcd.Config) []string {
	flags := []string{"--endpoints=" + strings.Join(dest.Endpoints, ",")}
	user, _, _ := strings.Cut(dest.Auth.User, ":")
	for _, flag := range [][2]string{{"cacert", dest.TLS.CACert}, {"cert", dest.TLS.Cert}, {"key", dest.TLS.Key}, {"user", user}} {
		if flag[1] != "" {
			flags = append(flags, "--"+flag[0]+"="+flag[1])
		}
	}
	for _, name := range []string{"user", "password", "password-file", "auth-jwt-token"} {
		if t.Global.Variable(name) != "" && (name != "user" || user == "") { // the empty flag keeps out the login of the source
			flags = append(flags, "--"+name+"=")
		}
	}
	if !dest.TLS.InsecureTransport {
		flags = append(flags, "--insecure-transport=false")
	}
	if t.Global.ContextInUse() != "" { // it belongs to the source
		flags = append(flags, "--config=none")
	}
	return flags
}

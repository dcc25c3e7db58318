package config

import (
	"io"
	"testing"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/test/support/screens"
)

func TestScreens(t *testing.T) {
	a := app.New("etcdkit", cli.Native, &cli.Env{Out: io.Discard, Err: io.Discard})
	a.Global.File = &settings.File{Path: "/etc/etcdkit/config.yaml", Current: "prod"}
	a.Global.ConnectionSettings, _ = settings.MergeConnection(settings.Inputs{File: a.Global.File, IgnoreContext: true})
	for name, r := range map[string]output.Result{
		"config-contexts": contextsResult(&settings.File{Contexts: map[string]settings.Context{
			"prod": {"endpoints": {Values: []string{"https://10.0.0.1:2379", "https://10.0.0.2:2379", "https://10.0.0.3:2379"}, List: true}},
			"lab":  {"endpoints": {Values: []string{"http://127.0.0.1:2379"}}},
		}}, "prod"),
		"config-view": settingsResult(a, distro.Node{}, []settings.Setting{
			{Name: "cacert", Value: "/etc/kubernetes/pki/etcd/ca.crt", Source: "configuration file"},
			{Name: "endpoints", Value: "[https://10.0.0.1:2379,https://10.0.0.2:2379,https://10.0.0.3:2379]", Source: "configuration file"},
			{Name: "write-out", Value: "simple", Source: "default"},
		}, false),
	} {
		t.Run(name, func(t *testing.T) { screens.Check(t, name, r) })
	}
}

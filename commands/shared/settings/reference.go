package settings

import (
	"fmt"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// Reference returns the secret that value refers to: the content of a file
// (file:PATH) without trailing newlines, the value of a variable (env:NAME), or value
// itself.
func Reference(value string, env *cli.Env) (string, error) {
	if path, ok := strings.CutPrefix(value, "file:"); ok {
		b, err := env.ReadFile(path, cli.MaxSecretFile)
		if err != nil {
			return "", fmt.Errorf("read secret: %w", err)
		}
		return text.Password(b), nil
	}
	if name, ok := strings.CutPrefix(value, "env:"); ok {
		secret := env.Getenv(name)
		if secret == "" {
			return "", hint.With(fmt.Errorf("read secret: variable %s is not set", name), "export %s, or use file:PATH to read the secret from a file", name)
		}
		return secret, nil
	}
	return value, nil
}

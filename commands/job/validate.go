package job

import (
	"context"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/jobdir"
)

// Validate checks a file of jobs with the settings beside a configuration file, for config validate.
func Validate(a *app.App, path, configFile string) (count int, warnings []error, err error) {
	return jobdir.Of(a, configFile).Validate(path)
}

// CheckVariables checks the variables beside a configuration file, for config validate.
func CheckVariables(ctx context.Context, a *app.App, configFile string) error {
	return jobdir.Of(a, configFile).CheckVariables(ctx)
}

package settings

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
)

// ReadOnlyVariable forbids the commands that change a cluster or delete backups.
const ReadOnlyVariable = nativePrefix + "READ_ONLY"

// ReadOnly returns the name of the variable that forbids changes, or "" if they are allowed.
// For a value that is neither true nor false, it returns both the name and an error.
func ReadOnly(env *cli.Env) (variable string, err error) {
	variable, value := variableOf("read-only", env)
	enabled, err := strconv.ParseBool(cmp.Or(value, "false"))
	switch {
	case err != nil:
		return variable, fmt.Errorf("variable %s: invalid value %q: want true or false", variable, value)
	case enabled:
		return variable, nil
	}
	return "", nil
}

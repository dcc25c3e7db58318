package settings

import (
	"cmp"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// IsStoreFlag reports whether a flag says how to reach a remote store.
func IsStoreFlag(flag string) bool {
	return strings.HasPrefix(flag, "s3-") || strings.HasPrefix(flag, "azure-")
}

// IsEndpointFlag reports whether a flag names the server of a remote store.
func IsEndpointFlag(flag string) bool {
	return IsStoreFlag(flag) && strings.HasSuffix(flag, "-endpoint")
}

// EndpointFlag returns the flag that names the server of the store at a location, or "" for a folder.
func EndpointFlag(location string) string {
	scheme, _ := store.CutScheme(location)
	return map[string]string{"s3://": "s3-endpoint", "azblob://": "azure-endpoint"}[scheme]
}

// StoreVariable returns the value that the variables of other tools give to a flag of the store at a location, or "".
// They apply if the flag has no value.
func StoreVariable(env *cli.Env, location, flag string) string {
	scheme, _ := store.CutScheme(location)
	switch scheme + flag {
	case "azblob://azure-endpoint":
		return env.Getenv("AZURE_STORAGE_SERVICE_ENDPOINT")
	case "s3://s3-endpoint":
		return cmp.Or(env.Getenv("AWS_ENDPOINT_URL_S3"), env.Getenv("AWS_ENDPOINT_URL"))
	case "s3://s3-region":
		return cmp.Or(env.Getenv("AWS_REGION"), env.Getenv("AWS_DEFAULT_REGION"))
	case "s3://s3-ca-file":
		return env.Getenv("AWS_CA_BUNDLE")
	case "s3://s3-profile":
		return env.Getenv("AWS_PROFILE")
	}
	return ""
}

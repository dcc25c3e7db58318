package store

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Access is how a remote store is reached, after all flags, variables and files were read. It has no secret.
type Access struct {
	Endpoint string // "" for AWS, whose host depends on the bucket
	Region   string // "" if neither a setting nor the store has named one
	CAFile   string
	Origin   Origin
}

// Origin says where credentials come from.
type Origin struct {
	Name string // such as "the variable AWS_ACCESS_KEY_ID"
	// InVariables means that the variables are the credentials, so that they also work on another machine.
	InVariables bool
}

// AccessOf returns how a store is reached, or the zero value for a folder. The first request can correct the region.
func AccessOf(s Store) Access {
	switch s := unwrapped(s).(type) {
	case *S3:
		access := Access{Endpoint: s.opts.Endpoint, Region: s.opts.Region, CAFile: s.opts.CAFile, Origin: s.origin}
		if region := s.client.Load().region; region != s.opts.region() {
			access.Region = region
		}
		return access
	case *Azure:
		return Access{Endpoint: s.endpoint.String(), CAFile: s.opts.CAFile, Origin: s.origin}
	}
	return Access{}
}

// originIn returns the origin of the credentials in some variables, of which it names the first. A job has the variables
// of Fallback as its own.
func (o Options) originIn(variables ...string) Origin {
	name := "the variable " + variables[0]
	differs := func(variable string) bool { return o.getenv(variable) != o.Fallback[variable] }
	if o.FallbackFile != "" && (o.usesFallback || !slices.ContainsFunc(variables, differs)) {
		name = variables[0] + " in " + o.FallbackFile
	}
	return Origin{Name: name, InVariables: true}
}

// origin follows the order in which the library of AWS looks for credentials.
func (a *awsAccount) origin() Origin {
	switch {
	case a.hasVariables():
		return a.opts.originIn("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN")
	case a.named == "" && a.env.WebIdentityTokenFilePath != "":
		return Origin{Name: "the web identity in " + a.env.WebIdentityTokenFilePath}
	case a.profileHasSource():
		return Origin{Name: fmt.Sprintf("the AWS profile %q in %s", a.profile.Profile, strings.Join(slices.Compact(a.files), " and "))}
	case cmp.Or(a.env.ContainerCredentialsEndpoint, a.env.ContainerCredentialsRelativePath) != "":
		return Origin{Name: "the role of this container"}
	}
	return Origin{Name: "the role of this machine"}
}

// origin follows the order of connect and identity.
func (a *azureAccount) origin(opts Options) Origin {
	const tokenFile, secret = "AZURE_FEDERATED_TOKEN_FILE", "AZURE_CLIENT_SECRET"
	switch {
	case a.source != azureIdentity:
		return opts.originIn(a.source)
	case a.getenv(tokenFile) != "":
		return Origin{Name: "the workload identity in " + a.getenv(tokenFile)}
	case a.getenv(secret) != "":
		return opts.originIn(secret)
	}
	return Origin{Name: "the managed identity of this machine"}
}

package store

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/cloud"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/runtime"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/etcdkit/etcdkit/internal/hint"
)

const (
	azureScope    = "https://storage.azure.com/.default"
	azureIdentity = "the identity"
	azureKeysHint = "set AZURE_STORAGE_ACCOUNT with AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN, or set AZURE_STORAGE_CONNECTION_STRING"
)

// azureAccount is a storage account and its secret. Without a key and a token, an identity is used.
type azureAccount struct {
	endpoint       *url.URL
	name, key, sas string
	source         string // of the credentials
	getenv         func(string) string
	withoutRole    bool
}

// readAzureAccount reads the variables. No error quotes a value: any of them may be a secret in the wrong place.
func readAzureAccount(opts Options) (*azureAccount, error) {
	a := &azureAccount{source: azureIdentity, getenv: opts.getenv, withoutRole: opts.WithoutRole}
	if err := checkSizes(a.getenv("AZURE_FEDERATED_TOKEN_FILE")); err != nil {
		return nil, err
	}
	endpoint, protocol, suffix := cmp.Or(opts.AzureEndpoint, a.getenv("AZURE_STORAGE_SERVICE_ENDPOINT")), "https", "core.windows.net"
	if text := a.getenv("AZURE_STORAGE_CONNECTION_STRING"); text != "" {
		field := parseConnectionString(text)
		a.name, a.key, a.sas, a.source = field["accountname"], field["accountkey"], field["sharedaccesssignature"], "AZURE_STORAGE_CONNECTION_STRING"
		endpoint, protocol, suffix = cmp.Or(endpoint, field["blobendpoint"]), cmp.Or(field["defaultendpointsprotocol"], protocol), cmp.Or(field["endpointsuffix"], suffix)
		if a.key == "" && a.sas == "" {
			return nil, hint.With(fmt.Errorf("%w: %s has no AccountKey and no SharedAccessSignature", ErrConfig, a.source),
				"put the value in quotes: a shell ends a command at each semicolon")
		}
	} else {
		a.name = cmp.Or(a.getenv("AZURE_STORAGE_ACCOUNT"), a.getenv("AZURE_STORAGE_ACCOUNT_NAME"))
		a.key, a.sas = cmp.Or(a.getenv("AZURE_STORAGE_KEY"), a.getenv("AZURE_STORAGE_ACCOUNT_KEY")), a.getenv("AZURE_STORAGE_SAS_TOKEN")
		for _, name := range []string{"AZURE_STORAGE_KEY", "AZURE_STORAGE_ACCOUNT_KEY", "AZURE_STORAGE_SAS_TOKEN"} {
			if a.getenv(name) != "" {
				a.source = name
				break
			}
		}
	}
	switch {
	case a.name == "" && (endpoint == "" || a.key != ""):
		return nil, hint.With(fmt.Errorf("%w: the Azure storage account is unknown", ErrConfig), "%s; for a managed or workload identity, the account is enough", azureKeysHint)
	case a.name != "" && !regexp.MustCompile(`^[a-z0-9]{3,24}$`).MatchString(a.name):
		return nil, fmt.Errorf("%w: invalid name of the Azure storage account: want 3 to 24 lowercase letters and digits", ErrConfig)
	}
	var err error
	a.endpoint, err = parseAzureEndpoint(cmp.Or(endpoint, protocol+"://"+a.name+".blob."+suffix))
	if err != nil {
		return nil, err
	}
	if a.endpoint.Path == "" && a.name != "" && isOwn(a.endpoint.Hostname()) { // an emulator has the account in the path
		a.endpoint.Path = "/" + a.name
	}
	return a, nil
}

// parseConnectionString returns the fields of NAME=VALUE;NAME=VALUE by their names in lower case.
func parseConnectionString(text string) map[string]string {
	fields := map[string]string{}
	for field := range strings.SplitSeq(strings.Trim(text, `"'`), ";") {
		name, value, _ := strings.Cut(field, "=")
		fields[strings.ToLower(strings.TrimSpace(name))] = strings.TrimSpace(value)
	}
	return fields
}

func parseAzureEndpoint(text string) (*url.URL, error) {
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	u, err := url.Parse(strings.TrimRight(text, "/"))
	if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") || strings.ContainsAny(text, "@?#") {
		return nil, hint.With(fmt.Errorf("%w: the Azure endpoint is not an http:// or https:// URL without credentials", ErrConfig),
			"use https://ACCOUNT.blob.DOMAIN; the container belongs in azblob://CONTAINER/PREFIX/, and a token in AZURE_STORAGE_SAS_TOKEN")
	}
	return u, nil
}

// connect returns the client of a container. It checks an identity by asking for its first token.
func (a *azureAccount) connect(ctx context.Context, r *remote, opts *container.ClientOptions) (*container.Client, error) {
	address := a.endpoint.JoinPath(r.location.Root).String()
	switch {
	case a.key != "":
		key, err := container.NewSharedKeyCredential(a.name, a.key)
		if err != nil {
			return nil, hint.With(fmt.Errorf("%w: the key in %s is not valid Base64", ErrConfig, a.source), "copy the whole key, with the = at its end")
		}
		return container.NewClientWithSharedKeyCredential(address, key, opts)
	case a.sas != "":
		token := strings.Trim(a.sas, `"'`)
		query, err := url.ParseQuery(token[strings.Index(token, "?")+1:]) // the portal also offers it as a part of a URL
		if err != nil || !query.Has("sig") {
			return nil, hint.With(fmt.Errorf("%w: the SAS token in %s is incomplete", ErrConfig, a.source), "put the value in quotes: a shell ends a command at each &")
		}
		return container.NewClientWithNoCredential(address+"?"+query.Encode(), opts)
	case a.endpoint.Scheme != "https":
		return nil, hint.With(fmt.Errorf("%w: no Azure key or SAS token is set, and an identity needs an https:// endpoint", ErrConfig), "%s", azureKeysHint)
	}
	kind, identity, err := a.identity(r.transport)
	if err == nil {
		err = r.awaitCredentials(ctx, func(ctx context.Context) error { return firstToken(ctx, identity) })
	}
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case errors.Is(err, errTokenBusy):
		return nil, err
	case err != nil:
		return nil, hint.With(fmt.Errorf("%w: no Azure key or SAS token is set, and the %s cannot be used: %s", ErrConfig, kind, whyNoToken(err)),
			"%s; or check the identity, which AZURE_CLIENT_ID selects; the session of az login is not supported", azureKeysHint)
	}
	return container.NewClient(address, renewing{identity}, opts)
}

// firstToken asks for a token. The metadata service of a machine responds with 410 while it is updated.
func firstToken(ctx context.Context, identity azcore.TokenCredential) error {
	_, err := identity.GetToken(ctx, policy.TokenRequestOptions{Scopes: []string{azureScope}, EnableCAE: true})
	if failed, ok := errors.AsType[*azidentity.AuthenticationFailedError](err); ok {
		if status := value(failed.RawResponse).StatusCode; isTransientStatus(status) || status == http.StatusGone {
			return fmt.Errorf("%w: %s", errTokenBusy, whyNoToken(err))
		}
	}
	return err
}

// identity returns the one identity that the variables describe. A failure never leads to another one.
func (a *azureAccount) identity(t *transport) (kind string, _ azcore.TokenCredential, _ error) {
	client, tenant := a.getenv("AZURE_CLIENT_ID"), a.getenv("AZURE_TENANT_ID")
	podHost := a.getenv("AZURE_POD_IDENTITY_AUTHORITY_HOST")
	opts := azcore.ClientOptions{
		Transport: tokenClient{t.metadataClient(podHost), podHost},
		Retry:     policy.RetryOptions{MaxRetries: 2, RetryDelay: 200 * time.Millisecond},
		Cloud:     cloud.Configuration{ActiveDirectoryAuthorityHost: a.getenv("AZURE_AUTHORITY_HOST")},
	}
	// Instance discovery would ask the public cloud about the authority of another one.
	if file := a.getenv("AZURE_FEDERATED_TOKEN_FILE"); file != "" {
		identity, err := azidentity.NewWorkloadIdentityCredential(&azidentity.WorkloadIdentityCredentialOptions{
			ClientOptions: opts, ClientID: client, TenantID: tenant, TokenFilePath: file, DisableInstanceDiscovery: true,
		})
		return "workload identity", identity, err
	}
	if secret := a.getenv("AZURE_CLIENT_SECRET"); secret != "" {
		identity, err := azidentity.NewClientSecretCredential(tenant, client, secret, &azidentity.ClientSecretCredentialOptions{ClientOptions: opts, DisableInstanceDiscovery: true})
		return "service principal", identity, err
	}
	if a.getenv("AZURE_CLIENT_CERTIFICATE_PATH") != "" {
		return "client certificate", nil, errors.New("AZURE_CLIENT_CERTIFICATE_PATH is not supported: set AZURE_CLIENT_SECRET, or unset it to use the managed identity")
	}
	if a.withoutRole {
		return "managed identity", nil, errors.New("this command does not ask for it")
	}
	managed := &azidentity.ManagedIdentityCredentialOptions{ClientOptions: opts}
	if client != "" {
		managed.ID = azidentity.ClientID(client)
	}
	identity, err := azidentity.NewManagedIdentityCredential(managed)
	return "managed identity", identity, err
}

// tokenClient asks for tokens. podHost, if set, replaces the metadata service of the machine, as in Azure's other libraries.
type tokenClient struct {
	client  *http.Client
	podHost string
}

func (c tokenClient) Do(req *http.Request) (*http.Response, error) {
	if c.podHost != "" && req.URL.Path == "/metadata/identity/oauth2/token" {
		pod, err := url.Parse(c.podHost)
		if err != nil || pod.Host == "" {
			return nil, errors.New("AZURE_POD_IDENTITY_AUTHORITY_HOST is not a URL")
		}
		req = req.Clone(req.Context())
		req.URL.Scheme, req.URL.Host, req.Host = pod.Scheme, pod.Host, pod.Host
	}
	return c.client.Do(req)
}

// renewing marks the errors of an identity that has worked before.
type renewing struct{ identity azcore.TokenCredential }

func (r renewing) GetToken(ctx context.Context, opts policy.TokenRequestOptions) (azcore.AccessToken, error) {
	token, err := r.identity.GetToken(ctx, opts)
	if err != nil {
		err = fmt.Errorf("%w: %s", errRenewal, whyNoToken(err))
	}
	return token, err
}

// whyNoToken returns the reason in an error of an identity, in one line.
func whyNoToken(err error) string {
	text := err.Error()
	if failed, ok := errors.AsType[*azidentity.AuthenticationFailedError](err); ok && failed.RawResponse != nil {
		var document struct {
			Description string `json:"error_description"`
		}
		body, _ := runtime.Payload(failed.RawResponse)
		_ = json.Unmarshal(body, &document) // the status is enough
		text = "HTTP " + failed.RawResponse.Status + ": " + document.Description
	}
	text, _, _ = strings.Cut(text, "\n")
	text, _, _ = strings.Cut(text, " To troubleshoot")
	return strings.TrimRight(text, ":. \r")
}

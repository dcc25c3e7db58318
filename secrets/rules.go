package secrets

import (
	"github.com/google/osv-scalibr/veles/secrets/anthropicapikey"
	"github.com/google/osv-scalibr/veles/secrets/awsaccesskey"
	"github.com/google/osv-scalibr/veles/secrets/circleci"
	"github.com/google/osv-scalibr/veles/secrets/digitaloceanapikey"
	"github.com/google/osv-scalibr/veles/secrets/dockerhubpat"
	"github.com/google/osv-scalibr/veles/secrets/gcpapikey"
	"github.com/google/osv-scalibr/veles/secrets/gcpsak"
	"github.com/google/osv-scalibr/veles/secrets/gcshmackey"
	"github.com/google/osv-scalibr/veles/secrets/grokxaiapikey"
	"github.com/google/osv-scalibr/veles/secrets/hashicorpvault"
	"github.com/google/osv-scalibr/veles/secrets/huggingfaceapikey"
	"github.com/google/osv-scalibr/veles/secrets/jwt"
	"github.com/google/osv-scalibr/veles/secrets/npmjsaccesstoken"
	"github.com/google/osv-scalibr/veles/secrets/onepasswordkeys"
	"github.com/google/osv-scalibr/veles/secrets/openai"
	"github.com/google/osv-scalibr/veles/secrets/openrouter"
	"github.com/google/osv-scalibr/veles/secrets/perplexityapikey"
	"github.com/google/osv-scalibr/veles/secrets/postmanapikey"
	"github.com/google/osv-scalibr/veles/secrets/privatekey"
	"github.com/google/osv-scalibr/veles/secrets/pypiapitoken"
	"github.com/google/osv-scalibr/veles/secrets/rubygemsapikey"
	"github.com/google/osv-scalibr/veles/secrets/sendgrid"
	"github.com/google/osv-scalibr/veles/secrets/slacktoken"
	"github.com/google/osv-scalibr/veles/secrets/squareapikey"
	"github.com/google/osv-scalibr/veles/secrets/supabase"
)

// rules returns the rules for credentials that have a recognizable format. Rules
// that depend on a nearby word match too much in a cluster's objects. The rules
// for GitHub, GitLab and Stripe are written here, because the library compiles
// theirs whenever the program starts.
func rules() []rule {
	return []rule{
		{"private-key", detectedBy(privatekey.NewDetector()), []string{"PRIVATE KEY-----"}},
		{"jwt", detectedBy(jwt.NewDetector()), []string{"eyJ"}},
		{"aws-access-key", detectedBy(awsaccesskey.NewDetector()), []string{"AKIA", "ASIA"}},
		{"gcp-service-account", detectedBy(gcpsak.NewDetector()), []string{"auth_provider_x509_cert_url", "ewogICJ0eXBlIjogInNlcnZpY2VfYWNjb3VudCIs"}},
		{"gcp-api-key", detectedBy(gcpapikey.NewDetector()), []string{"AIza"}},
		{"gcs-hmac-key", detectedBy(gcshmackey.NewDetector()), []string{"GOOG"}},
		{"github-token", patternMatcher(`gh[opusr]_[A-Za-z0-9]{36}|github_pat_[A-Za-z0-9]{22}_[A-Za-z0-9]{59}`), []string{"ghp_", "gho_", "ghu_", "ghs_", "ghr_", "github_pat_"}},
		{"gitlab-token", patternMatcher(`glpat-[A-Za-z0-9_-]{20}`), []string{"glpat-"}},
		{"docker-hub-token", detectedBy(dockerhubpat.NewDetector()), []string{"dckr_pat_"}},
		{"vault-token", detectedBy(hashicorpvault.NewTokenDetector()), []string{"hvs.", "hvb."}},
		{"slack-token", detectedBy(slacktoken.NewAppLevelTokenDetector()), nil},
		{"slack-token", detectedBy(slacktoken.NewAppConfigAccessTokenDetector()), nil},
		{"slack-token", detectedBy(slacktoken.NewAppConfigRefreshTokenDetector()), nil},
		{"stripe-key", patternMatcher(`[sr]k_(?:live|test)_[A-Za-z0-9]{24}|whsec_[A-Za-z0-9]{32}`), []string{"k_live_", "k_test_", "whsec_"}},
		{"square-key", detectedBy(squareapikey.NewPersonalAccessTokenDetector()), nil},
		{"sendgrid-key", detectedBy(sendgrid.NewDetector()), nil},
		{"digitalocean-token", detectedBy(digitaloceanapikey.NewDetector()), nil},
		{"circleci-token", detectedBy(circleci.NewPersonalAccessTokenDetector()), nil},
		{"circleci-token", detectedBy(circleci.NewProjectTokenDetector()), nil},
		{"npm-token", detectedBy(npmjsaccesstoken.NewDetector()), nil},
		{"pypi-token", detectedBy(pypiapitoken.NewDetector()), []string{"pypi-"}},
		{"rubygems-key", detectedBy(rubygemsapikey.NewDetector()), nil},
		{"postman-key", detectedBy(postmanapikey.NewAPIKeyDetector()), nil},
		{"1password-key", detectedBy(onepasswordkeys.NewSecretKeyDetector()), nil},
		{"1password-key", detectedBy(onepasswordkeys.NewServiceTokenDetector()), nil},
		{"1password-key", detectedBy(onepasswordkeys.NewRecoveryTokenDetector()), nil},
		{"supabase-key", detectedBy(supabase.NewPATDetector()), nil},
		{"supabase-key", detectedBy(supabase.NewProjectSecretKeyDetector()), nil},
		{"openai-key", detectedBy(openai.NewDetector()), nil},
		{"anthropic-key", detectedBy(anthropicapikey.NewDetector()), nil},
		{"openrouter-key", detectedBy(openrouter.NewDetector()), nil},
		{"perplexity-key", detectedBy(perplexityapikey.NewDetector()), nil},
		{"xai-key", detectedBy(grokxaiapikey.NewAPIKeyDetector()), nil},
		{"hugging-face-token", detectedBy(huggingfaceapikey.NewDetector()), nil},
	}
}

package notify

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Message tells a chat about a job.
type Message struct {
	Host, Job string
	Cluster   string // what selects the cluster or the repository of the job; may be empty
	Event     string // words of the program, such as "has FAILED"; all other fields may come from outside
	Cause     string // may be empty
}

// Post sends a message to an incoming webhook that takes the JSON of Slack.
func Post(ctx context.Context, u *url.URL, m Message) error {
	body, err := json.Marshal(map[string]string{"text": m.text()}) // Google Chat refuses fields that it does not know
	if err != nil {
		return err
	}
	// After a redirect, the client would drop the message, and take any page for a success.
	client := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	_, err = call{client: client, method: http.MethodPost, url: u, json: body}.deliver(ctx)
	if _, isRefused := errors.AsType[refusedError](err); isRefused && workingForm(u) != "" {
		return hint.With(err, "%s", workingForm(u))
	}
	return err
}

// workingForm says what a chat needs whose usual URL does not take the message, or returns "". It goes by the path,
// because each of them has several hosts.
func workingForm(u *url.URL) string {
	switch {
	case regexp.MustCompile(`^/api/(v\d+/)?webhooks/\d+/[^/]+/?$`).MatchString(u.Path):
		return "for Discord, append /slack to the path of the webhook's URL"
	case regexp.MustCompile(`^/bot\d+:`).MatchString(u.Path):
		return "for Telegram, the URL must end in /botTOKEN/sendMessage?chat_id=ID, and the bot must be in that chat"
	case regexp.MustCompile(`/workflows/[^/]+/triggers/`).MatchString(u.Path):
		return `for Teams, the workflow must accept a call from anyone, and post the field "text" as a message, not as a card`
	}
	return ""
}

func (m Message) text() string {
	text := fmt.Sprintf("etcdkit: job `%s` on `%s` ", inert(m.Job), inert(m.Host))
	if m.Cluster != "" {
		text += "(`" + inert(m.Cluster) + "`) "
	}
	text += m.Event
	if m.Cause != "" {
		text += "\n```\n" + inert(m.Cause) + "\n```"
	}
	return text
}

// inert returns a line that stays plain text between backquotes.
//
// The three chats have no common way to escape. Slack obeys <!channel> and links URLs and bare domains even in code,
// Google Chat has <users/all>, and Mattermost has @all. So their marks become similar characters, and addresses get brackets.
func inert(text string) string {
	const longest = 1000 // with the brackets, that still fits the 4,096 characters of Google Chat
	text = output.Printable(strings.Join(strings.Fields(text), " "))
	if runes := []rune(text); len(runes) > longest {
		text = string(runes[:longest]) + "..."
	}
	text = strings.NewReplacer("`", "'", "<", "‹", ">", "›", "&", "＆", "@", "＠", "://", "[:]//").Replace(text)
	text = regexp.MustCompile(`\.(\pL)`).ReplaceAllString(text, "[.]$1")
	return regexp.MustCompile(`(\d\.\d+\.\d+)\.(\d)`).ReplaceAllString(text, "$1[.]$2")
}

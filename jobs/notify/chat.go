package notify

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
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
	Next      string // what to do about the cause; may be empty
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
	var text strings.Builder
	fmt.Fprintf(&text, "etcdkit: job `%s` on `%s` ", inert(m.Job), inert(m.Host))
	if m.Cluster != "" {
		text.WriteString("(`" + inert(m.Cluster) + "`) ")
	}
	text.WriteString(m.Event)
	if m.Cause != "" {
		text.WriteString("\n```\n" + inert(m.Cause) + "\n```")
	}
	if m.Next != "" {
		text.WriteString("\nNext step:\n```\n")
		for line := range strings.Lines(shortened(m.Next)) { // each command keeps its own line
			text.WriteString(inert(line) + "\n")
		}
		text.WriteString("```")
	}
	return text.String()
}

// fileEndings are not top-level domains, so a name that ends with one cannot become a link.
const fileEndings = ".age .conf .crt .d .db .env .gz .json .key .lock .log .pem .prom .service .sock .timer .tmp .txt .wal .yaml .yml .zst"

// inert returns a line that stays plain text between backquotes.
//
// The three chats have no common way to escape. Slack obeys <!channel> and links URLs and bare domains even in code,
// Google Chat has <users/all>, and Mattermost has @all. So their marks become similar characters, and addresses get brackets.
func inert(text string) string {
	text = shortened(output.Printable(strings.Join(strings.Fields(text), " ")))
	text = strings.NewReplacer("`", "'", "<", "‹", ">", "›", "&", "＆", "@", "＠", "://", "[:]//").Replace(text)
	text = regexp.MustCompile(`\.\pL[\pL\pN]*`).ReplaceAllStringFunc(text, func(ending string) string {
		if slices.Contains(strings.Fields(fileEndings), ending) {
			return ending
		}
		return "[.]" + ending[1:]
	})
	return regexp.MustCompile(`(\d\.\d+\.\d+)\.(\d)`).ReplaceAllString(text, "$1[.]$2")
}

func shortened(text string) string {
	const longest = 900 // with the brackets, a cause and a next step still fit the 4,096 characters of Google Chat
	if runes := []rune(text); len(runes) > longest {
		return string(runes[:longest]) + "..."
	}
	return text
}

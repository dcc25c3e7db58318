package objects

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/labels"
)

// LabelSelector selects objects by their labels. The zero value selects all objects.
type LabelSelector []labelRule

// labelRule is one condition of a selector.
type labelRule struct{ requirement labels.Requirement }

// ParseLabelSelector parses a selector as kubectl does, such as
// "app=web,tier!=cache,env in (prod,test),!canary".
func ParseLabelSelector(text string) (s LabelSelector, err error) {
	requirements, err := labels.ParseToRequirements(text)
	if err != nil {
		return nil, fmt.Errorf("invalid label selector %q: %w", text, err)
	}
	for _, r := range requirements {
		s = append(s, labelRule{r})
	}
	return s, nil
}

// Matches reports whether the labels of an object meet all conditions.
func (s LabelSelector) Matches(set map[string]string) bool {
	return !slices.ContainsFunc(s, func(r labelRule) bool { return !r.requirement.Matches(labels.Set(set)) })
}

package event

import (
	"context"
	"fmt"
	"strings"

	"floe/cmd/node/internal/cli/command"
	"floe/transport/http/client"
)

func checkCurrentFlags(c *command.Call) error {
	switch current := c.Bool("current"); {
	case !current && c.Flags.Changed("key"):
		return command.Usagef("--key needs --current")
	case current && c.Bool("match"):
		return command.Usagef("--current takes the names of topics, not --match")
	case current && c.Flags.Changed("recording"):
		return command.Usagef("--current and --recording are mutually exclusive")
	}
	return nil
}

// printCurrent prints the latest values of the topics, page by page. It fails if there is none.
func (p *eventPrinter) printCurrent(ctx context.Context, c *command.Call, to client.Subscription) error {
	q := client.ValueQuery{Args: to.Args, Values: to.Values}
	if c.Flags.Changed("key") {
		q.Key = new(c.Text("key"))
	}
	for _, q.Topic = range to.Topics {
		if err := p.printPages(ctx, q); err != nil {
			return err
		}
	}

	switch topics := strings.Join(to.Topics, ", "); {
	case p.printed > 0:
		return nil
	case q.Key != nil:
		return fmt.Errorf("no value of %s has the key %q", topics, *q.Key)
	default:
		return fmt.Errorf("no value has been published on %s", topics)
	}
}

func (p *eventPrinter) printPages(ctx context.Context, q client.ValueQuery) error {
	for !p.reachedLimit() {
		page, err := p.Client.Values(ctx, q)
		if err != nil {
			return err
		}
		for i := 0; i < len(page.Values) && !p.reachedLimit(); i++ {
			if err := p.printLine(page.Values[i]); err != nil {
				return err
			}
		}

		if page.Next == "" {
			break
		}
		q.From = page.Next
	}
	return nil
}

package coraclekube

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"
)

// Command runs `coracle test ARGS` on this cluster, and returns its output.
func (c *Cluster) Command(ctx context.Context, stdin string, args ...string) ([]byte, error) {
	var message bytes.Buffer
	command := exec.CommandContext(ctx, c.binary, append([]string{"test"}, args...)...)
	command.Env = append(os.Environ(), "KUBECONFIG="+c.Kubeconfig)
	command.Stdin, command.Stderr = strings.NewReader(stdin), &message
	output, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("coracle test %s failed: %w\n%s", strings.Join(args, " "), err, &message)
	}
	return output, nil
}

func (c *Cluster) run(ctx context.Context, args ...string) error {
	_, err := c.Command(ctx, "", args...)
	return err
}

func (c *Cluster) decode(ctx context.Context, into any, args ...string) error {
	output, err := c.Command(ctx, "", args...)
	if err != nil {
		return err
	}
	return json.Unmarshal(output, into)
}

// SetRules replaces the lists pods and faults, as far as the YAML or JSON document has them.
func (c *Cluster) SetRules(ctx context.Context, document string) error {
	_, err := c.Command(ctx, document, "rules", "set", "-")
	return err
}

// ClearRules removes all rules.
func (c *Cluster) ClearRules(ctx context.Context) error {
	return c.run(ctx, "rules", "clear")
}

// AddNode adds a hollow node, with flags such as "--label=zone=a".
func (c *Cluster) AddNode(ctx context.Context, name string, flags ...string) error {
	return c.run(ctx, append([]string{"node", "add", name}, flags...)...)
}

// StopNode cuts a node off, so that it is unreachable.
func (c *Cluster) StopNode(ctx context.Context, name string) error {
	return c.run(ctx, "node", "stop", name)
}

// StartNode resumes a stopped node.
func (c *Cluster) StartNode(ctx context.Context, name string) error {
	return c.run(ctx, "node", "start", name)
}

// RemoveNode removes a node from the cluster.
func (c *Cluster) RemoveNode(ctx context.Context, name string) error {
	return c.run(ctx, "node", "rm", name)
}

// Report returns the JSON of `coracle test report FLAGS`.
func (c *Cluster) Report(ctx context.Context, flags ...string) (report map[string]any, err error) {
	err = c.decode(ctx, &report, append([]string{"report", "-o", "json"}, flags...)...)
	return report, err
}

// WaitUntilQuiet runs `coracle test quiet FLAGS`, such as "--for=500ms".
func (c *Cluster) WaitUntilQuiet(ctx context.Context, flags ...string) error {
	return c.run(ctx, append([]string{"quiet"}, flags...)...)
}

// Save saves the state in the cluster's memory, or in one file for [Options.State] and [Cluster.Reset].
func (c *Cluster) Save(ctx context.Context, file ...string) error {
	return c.run(ctx, append([]string{"save"}, file...)...)
}

// Reset brings the running cluster back to the state in its memory, or in one file.
func (c *Cluster) Reset(ctx context.Context, file ...string) error {
	return c.run(ctx, append([]string{"reset"}, file...)...)
}

// Now returns the time of the cluster's clock.
func (c *Cluster) Now(ctx context.Context) (time.Time, error) {
	var reading reading
	err := c.decode(ctx, &reading, "clock", "-o", "json")
	return reading.Now, err
}

// Advance moves the cluster's clock on by a duration such as "24h", or to "now". With "--step" it stops at every timer.
// When it returns, [Cluster.Clock] has followed.
func (c *Cluster) Advance(ctx context.Context, duration string, flags ...string) error {
	if err := c.run(ctx, append([]string{"clock", "advance", duration}, flags...)...); err != nil {
		return err
	}
	c.clockMutex.Lock()
	defer c.clockMutex.Unlock()
	if c.clock == nil {
		return nil
	}
	return c.clock.update(ctx)
}

// Package coraclekube gives each test a Kubernetes cluster: a process of `coracle test-cluster`, and the commands
// `coracle test`.
package coraclekube

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// Level names the parts that run beside the API server.
type Level string

const (
	LevelAPI     Level = "api"     // None.
	LevelCleanup Level = "cleanup" // The garbage collector and the namespace controller.
	LevelCluster Level = "cluster" // All controllers, the scheduler and hollow nodes.
)

// Options are the flags of `coracle test-cluster`. A zero value leaves its flag out.
type Options struct {
	CRDs              []string
	Apply             []string
	Nodes             int
	Level             Level
	Rules             string
	State             string // A file of [Cluster.Save]: the flag --from.
	ClockStart        time.Duration
	ControllerAccount string
	Flags             []string // Further flags, passed as they are.
	Binary            string   // By default the program that CORACLE names, else the one in PATH.
}

func (o Options) arguments() []string {
	args := []string{"test-cluster"}
	add := func(flag string, values ...string) {
		for _, value := range values {
			if value != "" {
				args = append(args, flag+"="+value)
			}
		}
	}
	add("--crds", o.CRDs...)
	add("--apply", o.Apply...)
	add("--level", string(o.Level))
	add("--rules", o.Rules)
	add("--from", o.State)
	add("--controller-account", o.ControllerAccount)
	if o.Nodes != 0 {
		add("--nodes", strconv.Itoa(o.Nodes))
	}
	if o.ClockStart != 0 {
		add("--clock-start", o.ClockStart.String())
	}
	return append(args, o.Flags...)
}

// Cluster is a running cluster. It ends with [Cluster.Stop] or with this process. KUBECONFIG names it while it is the
// only one, and an empty file while there are several.
type Cluster struct {
	// Config is the administrator's, for the test itself.
	Config *rest.Config `json:"-"`
	// ControllerConfig is for the controller under test, which faults and the report aim at.
	ControllerConfig *rest.Config `json:"-"`

	Kubeconfig           string `json:"kubeconfig"`
	ControllerKubeconfig string `json:"controllerKubeconfig"`
	Server               string `json:"server"`
	Version              string `json:"version"`
	PID                  int    `json:"pid"`

	binary string
	log    *os.File
	stdin  io.Closer
	ended  chan struct{}
	exit   error // Valid once ended is closed.

	clockMutex sync.Mutex
	clock      *Clock
}

// New starts a cluster that ends with the test. If the test fails, its output has the summary that
// `coracle run` prints, and the cluster's log.
func New(t testing.TB, options Options) *Cluster {
	t.Helper()
	cluster, err := Start(t.Context(), options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			// The test's context has ended by now, and the test may have stopped the cluster.
			summary, err := cluster.Command(context.Background(), "", "report", "-o", "summary")
			if err == nil && len(summary) > 0 {
				t.Logf("summary of the cluster:\n%s", summary)
			}
		}
		if err := cluster.Stop(); err != nil {
			t.Error(err)
		}
		if log := cluster.Log(); t.Failed() && log != "" {
			t.Logf("log of the cluster:\n%s", log)
		}
	})
	return cluster
}

// Start starts a cluster and waits until it is ready. The context limits only that wait. The error of a failed start
// has the log.
func Start(ctx context.Context, options Options) (*Cluster, error) {
	c := &Cluster{binary: cmp.Or(options.Binary, os.Getenv("CORACLE"), "coracle"), ended: make(chan struct{})}
	process := exec.Command(c.binary, options.arguments()...)
	stdout, err := c.spawn(process)
	if err != nil {
		return nil, fmt.Errorf("cannot run %s; set CORACLE to the program's path, or add it to PATH: %w", c.binary, err)
	}
	keep := context.AfterFunc(ctx, func() { c.stdin.Close() })
	line, err := bufio.NewReader(stdout).ReadBytes('\n')
	// Wait closes stdout, so it comes after the read. It also keeps the garbage collector from closing stdin.
	go func() {
		c.exit = process.Wait()
		close(c.ended)
	}()
	if !keep() {
		err = context.Cause(ctx)
	} else if err == nil {
		err = c.connect(line)
	}
	if err != nil {
		if stopped := c.Stop(); stopped != nil && errors.Is(err, io.EOF) {
			err = c.exit
		}
		return nil, fmt.Errorf("%s test-cluster did not start: %w\n%s", c.binary, err, c.Log())
	}
	return c, nil
}

func (c *Cluster) spawn(process *exec.Cmd) (stdout io.Reader, err error) {
	// A file without a name outlives no process, and writing to it cannot fail when the test is killed.
	if c.log, err = os.CreateTemp("", "coracle-log-"); err != nil {
		return nil, err
	}
	if err = os.Remove(c.log.Name()); err != nil {
		return nil, err
	}
	process.Stderr = c.log
	if c.stdin, err = process.StdinPipe(); err != nil {
		return nil, err
	}
	if stdout, err = process.StdoutPipe(); err != nil {
		return nil, err
	}
	return stdout, process.Start()
}

func (c *Cluster) connect(line []byte) (err error) {
	if err = json.Unmarshal(line, c); err != nil {
		return fmt.Errorf("it printed %q: %w", line, err)
	}
	if c.Config, err = load(c.Kubeconfig); err != nil {
		return err
	}
	if c.ControllerConfig, err = load(c.ControllerKubeconfig); err != nil {
		return err
	}
	return c.enterDefaults()
}

func load(kubeconfig string) (*rest.Config, error) {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return nil, err
	}
	// client-go would hold a test to five requests a second.
	config.QPS = -1
	return config, nil
}

// Stop ends the cluster and waits for that. It fails if the cluster did not end well, and may be called again.
func (c *Cluster) Stop() error {
	c.stdin.Close() // Fails only if it is closed already.
	<-c.ended
	left := c.leaveDefaults()
	if c.exit != nil {
		return fmt.Errorf("%s test-cluster: %w", c.binary, c.exit)
	}
	return left
}

// Log returns the log of the cluster so far.
func (c *Cluster) Log() string {
	text, err := io.ReadAll(io.NewSectionReader(c.log, 0, math.MaxInt64))
	if err != nil {
		return fmt.Sprintf("%s(cannot read the rest of the log: %v)", text, err)
	}
	return string(text)
}

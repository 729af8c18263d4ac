package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const (
	// A server is quiet while it uses less than one part in this many of a core. An idle kube-apiserver is.
	quietShare = 10
	// The time that perf gets to attach to all threads.
	profilerStart = time.Second
)

// A server is one side of a comparison. Its exported fields come from the plan.
type server struct {
	Name, URL, Kubeconfig string
	Processes             []int
	// Multiplies the numbers of stored objects: 1 for N, and 10 for 10 N.
	Size int
	// Counts its CPU time during the other server's turn too, so that work which it defers is not missed.
	ChargeWholeRound bool `json:"charge_whole_round"`
	// A directory for recordings of perf, or empty.
	Profiles string

	local, remote *connection
	quiet         time.Duration
	loaded        map[*fixture]error
}

// A connection has the clients that share one HTTP/2 connection, as those of a controller do.
type connection struct {
	client.WithWatch
	typed  *kubernetes.Clientset
	config *rest.Config
	http   *http.Client
	server *server
}

type dialer func(ctx context.Context, network, address string) (net.Conn, error)

func (s *server) open(remoteNamespace string, quiet time.Duration) (err error) {
	s.quiet = quiet
	s.loaded = map[*fixture]error{}
	if s.local, err = s.connect(new(net.Dialer).DialContext); err != nil {
		return err
	}
	s.remote, err = s.connect(dialFrom(remoteNamespace))
	return err
}

// connect leaves the libraries' defaults alone, except for the rate limiter.
func (s *server) connect(dial dialer) (*connection, error) {
	config, err := clientcmd.BuildConfigFromFlags(s.URL, s.Kubeconfig)
	if err != nil {
		return nil, err
	}
	config.QPS = -1
	config.Dial = dial
	c := &connection{config: config, server: s}
	if c.http, err = rest.HTTPClientFor(config); err != nil {
		return nil, err
	}
	if c.typed, err = kubernetes.NewForConfigAndClient(config, c.http); err != nil {
		return nil, err
	}
	c.WithWatch, err = client.NewWithWatch(config, client.Options{HTTPClient: c.http})
	return c, err
}

// dialFrom opens sockets in another network namespace, where they stay whichever thread uses them.
func dialFrom(namespace string) dialer {
	return func(ctx context.Context, network, address string) (socket net.Conn, err error) {
		file, err := os.Open(namespace)
		if err != nil {
			return nil, err
		}
		defer file.Close()
		var thread errgroup.Group
		thread.Go(func() (err error) {
			runtime.LockOSThread() // Never unlocked, so that no other goroutine runs in that namespace.
			if err := unix.Setns(int(file.Fd()), unix.CLONE_NEWNET); err != nil {
				return err
			}
			socket, err = new(net.Dialer).DialContext(ctx, network, address)
			return err
		})
		if err := thread.Wait(); err != nil {
			return nil, err
		}
		if socket.LocalAddr().(*net.TCPAddr).IP.Equal(socket.RemoteAddr().(*net.TCPAddr).IP) {
			return nil, errors.Join(errors.New("the remote client has the server's address"), socket.Close())
		}
		return socket, nil
	}
}

// cpu reads the clocks of clock_getcpuclockid(3), because the ticks in /proc are too coarse for a single list.
func (s *server) cpu() (total time.Duration, err error) {
	for _, pid := range s.Processes {
		var used unix.Timespec
		if err := unix.ClockGettime(int32(^pid<<3|2), &used); err != nil {
			return 0, fmt.Errorf("process %d has ended: %w", pid, err)
		}
		total += time.Duration(used.Nano())
	}
	return total, nil
}

// settle waits until the server is quiet, and returns its CPU time at the start of the quiet period.
func (s *server) settle(ctx context.Context) (time.Duration, error) {
	for ctx.Err() == nil {
		before, err := s.cpu()
		if err != nil {
			return 0, err
		}
		time.Sleep(s.quiet)
		if after, err := s.cpu(); err != nil || after-before < s.quiet/quietShare {
			return before, err
		}
	}
	return 0, fmt.Errorf("the server stays busy without requests: %w", ctx.Err())
}

// profile records the server until stop is called.
func (s *server) profile(name string) (stop func(), err error) {
	file := filepath.Join(s.Profiles, name+".data")
	perf := exec.Command("perf", "record", "--call-graph=dwarf", "-F", "999", "-o", file, "-p", strconv.Itoa(s.Processes[0]))
	perf.Stderr = os.Stderr
	if err := perf.Start(); err != nil {
		return nil, err
	}
	time.Sleep(profilerStart)
	return func() {
		// perf prints its own errors, and exits by this signal also when all is well.
		_ = perf.Process.Signal(os.Interrupt)
		_ = perf.Wait()
	}, nil
}

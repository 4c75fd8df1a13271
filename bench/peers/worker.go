// Acquires a lock of redsync again and again. peers.cc describes the input and the output.
package main

import (
	"bufio"
	"fmt"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
	"golang.org/x/sys/unix"
)

const lease = 30 * time.Second

// A user with a busy key would shorten the default pause of 50 to 250 ms.
const tunedPause = time.Millisecond

func main() {
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + os.Args[1]})
	locks := redsync.New(goredis.NewPool(client))

	for orders := bufio.NewScanner(os.Stdin); orders.Scan(); {
		var name string
		var holdMs, until int64
		_, err := fmt.Sscan(orders.Text(), &name, &holdMs, &until)
		check(err)

		mutex := locks.NewMutex(name, options(name)...)
		turns := takeTurns(mutex, time.Duration(holdMs)*time.Millisecond, until)
		fmt.Printf("%sdone %s, go-redis %s, %s\n", turns, version(), redis.Version(),
			runtime.Version())
	}
}

func options(library string) []redsync.Option {
	// By default, redsync gives up after 32 attempts.
	chosen := []redsync.Option{redsync.WithExpiry(lease), redsync.WithTries(math.MaxInt)}
	if library == "redsync-tuned" {
		chosen = append(chosen, redsync.WithRetryDelay(tunedPause))
	}
	return chosen
}

func takeTurns(mutex *redsync.Mutex, hold time.Duration, until int64) string {
	var turns strings.Builder
	for acquired := int64(0); acquired < until; {
		asked := now()
		check(mutex.Lock())
		acquired = now()

		if acquired < until {
			time.Sleep(hold)
		}

		released := now()
		_, err := mutex.Unlock()
		check(err)
		fmt.Fprintln(&turns, asked, acquired, released)
	}
	return turns.String()
}

// The package time does not reveal the clock that all processes share.
func now() int64 {
	var at unix.Timespec
	check(unix.ClockGettime(unix.CLOCK_MONOTONIC, &at))
	return at.Nano()
}

func version() string {
	build, _ := debug.ReadBuildInfo()
	for _, module := range build.Deps {
		if strings.Contains(module.Path, "/redsync/") {
			return strings.TrimPrefix(module.Version, "v")
		}
	}
	return "unknown"
}

func check(err error) {
	if err != nil {
		fmt.Printf("failed %q\n", err)
		os.Exit(1)
	}
}

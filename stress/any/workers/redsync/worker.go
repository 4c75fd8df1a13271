// The worker for redsync on go-redis, with default settings, for one server or a quorum.
package main

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"log"
	"os"
	"runtime/debug"
	"strings"
	"time"

	"github.com/go-redsync/redsync/v4"
	driver "github.com/go-redsync/redsync/v4/redis"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
)

func main() {
	locks := connect(cmp.Or(os.Getenv("REDIS_URLS"), os.Getenv("REDIS_URL")))
	fmt.Println("ready redsync", version("github.com/go-redsync/redsync/v4"))

	var mutex *redsync.Mutex
	for commands := bufio.NewScanner(os.Stdin); commands.Scan(); {
		switch words := strings.Fields(commands.Text()); words[0] {
		case "acquire":
			lease, err := time.ParseDuration(words[2] + "ms")
			if err != nil {
				log.Fatal(err)
			}
			mutex = locks.NewMutex(words[1], redsync.WithExpiry(lease))
			fmt.Println(acquire(mutex))
		case "release":
			fmt.Println(release(mutex))
		default:
			fmt.Println(held(mutex))
		}
	}
}

func connect(urls string) *redsync.Redsync {
	var pools []driver.Pool
	for _, url := range strings.Fields(urls) {
		options, err := redis.ParseURL(url)
		if err != nil {
			log.Fatal(err)
		}
		pools = append(pools, goredis.NewPool(redis.NewClient(options)))
	}
	return redsync.New(pools...)
}

func acquire(mutex *redsync.Mutex) string {
	switch err := mutex.Lock(); {
	case err == nil:
		return "acquired"
	case isTaken(err):
		return "busy"
	default:
		return fmt.Sprintf("error %q", err) // Quoted, because it may have several lines.
	}
}

func release(mutex *redsync.Mutex) string {
	switch released, err := mutex.Unlock(); {
	case released:
		return "released"
	case isTaken(err) || errors.Is(err, redsync.ErrLockAlreadyExpired):
		return "lost"
	default:
		return fmt.Sprintf("error %q", err)
	}
}

func held(mutex *redsync.Mutex) string {
	if time.Now().Before(mutex.Until()) {
		return "yes"
	}
	return "no"
}

func isTaken(err error) bool {
	var taken *redsync.ErrTaken
	return errors.As(err, &taken)
}

func version(path string) string {
	if build, ok := debug.ReadBuildInfo(); ok {
		for _, module := range build.Deps {
			if module.Path == path {
				return strings.TrimPrefix(module.Version, "v")
			}
		}
	}
	return "unknown"
}

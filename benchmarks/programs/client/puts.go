package main

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

var value = make([]byte, 100)

// measure runs concurrent clients, each of which writes its own key sequentially.
func measure(clients int, lasting time.Duration, put func(key string) error) error {
	if err := put("first"); err != nil {
		return err
	}
	began := time.Now()
	end := began.Add(lasting)
	times := make([][]float64, clients)
	failures := make(chan error, clients)
	var group sync.WaitGroup
	for one := range clients {
		group.Add(1)
		go func() {
			defer group.Done()
			for at := time.Now(); at.Before(end); at = time.Now() {
				if err := put(fmt.Sprint("key ", one)); err != nil {
					failures <- err
					return
				}
				times[one] = append(times[one], time.Since(at).Seconds()*1000)
			}
		}()
	}
	group.Wait()
	took := time.Since(began).Seconds()
	select {
	case err := <-failures:
		return err
	default:
	}
	all := slices.Concat(times...)
	slices.Sort(all)
	fmt.Printf("%.1f %.3f\n", float64(len(all))/took, all[len(all)/2])
	return nil
}

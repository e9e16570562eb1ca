// Slows the clock of a process, as a preloaded library. It serves User-Mode Linux, .NET and date.
// All processes map the file that GUEST_CLOCK names, so their clocks agree. machines.sh writes it.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>

// The host's monotonic time and the guests' time in nanoseconds, at the moment when the factor was set.
static volatile struct { long host, guest, factor; } *shared;
static typeof(clock_gettime) *real_gettime;
static typeof(timer_settime) *real_settime;

static long nanoseconds(struct timespec time) { return time.tv_sec * 1000000000 + time.tv_nsec; }
static struct timespec from(long time) { return (struct timespec){time / 1000000000, time % 1000000000}; }
static struct timespec stretch(struct timespec time) { return from(nanoseconds(time) * shared->factor); }

__attribute__((constructor)) static void load(void) {
  if (shared) return;
  real_gettime = dlsym(RTLD_NEXT, "clock_gettime");
  real_settime = dlsym(RTLD_NEXT, "timer_settime");
  shared = mmap(0, sizeof *shared, PROT_READ, MAP_SHARED, open(getenv("GUEST_CLOCK"), O_RDONLY | O_CLOEXEC), 0);
  if (shared == MAP_FAILED) abort();
}

static long host_now(void) {
  struct timespec time;
  real_gettime(CLOCK_MONOTONIC, &time);
  return nanoseconds(time);
}

static long guest_now(void) { return shared->guest + (host_now() - shared->host) / shared->factor; }

int clock_gettime(clockid_t clock, struct timespec *time) {
  load(); // Another library's constructor may run first.
  if (clock < 0 || clock == CLOCK_PROCESS_CPUTIME_ID || clock == CLOCK_THREAD_CPUTIME_ID)
    return real_gettime(clock, time);
  *time = from(guest_now());
  return 0;
}

// User-Mode Linux has one timer, and sets it to relative times.
int timer_settime(timer_t timer, int flags, const struct itimerspec *value, struct itimerspec *old) {
  return real_settime(timer, flags, &(struct itimerspec){stretch(value->it_interval), stretch(value->it_value)}, old);
}

// .NET's timeouts end here.
int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *deadline) {
  long remaining = nanoseconds(*deadline) - guest_now();
  struct timespec end = from(host_now() + (remaining > 0 ? remaining * shared->factor : 0));
  return pthread_cond_clockwait(condition, mutex, CLOCK_MONOTONIC, &end);
}

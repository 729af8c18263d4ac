/* A library for LD_PRELOAD that shifts the wall clock. The target of the link $CLOCK_SHIFT is the number of
 * seconds, so that a test can change it at once under a running process. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *time) {
    static int (*real)(clockid_t, struct timespec *);
    if (!real) real = dlsym(RTLD_NEXT, "clock_gettime");
    int failed = real(clock, time);
    const char *link = clock == CLOCK_REALTIME ? getenv("CLOCK_SHIFT") : NULL;
    char seconds[24] = "";
    if (!failed && link && readlink(link, seconds, sizeof seconds - 1) > 0) time->tv_sec += atol(seconds);
    return failed;
}

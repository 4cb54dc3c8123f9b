/* Divides the event loop's time among the addresses of clients and pods.
 *
 * A few bytes of input can cause milliseconds of work: a TLS hello needs a signature, and an HTTP/2
 * head can refer to kilobytes of earlier fields. The scheduler does not need to know the kinds of
 * work, because it measures time. Connections are read as their input arrives, until that has taken
 * one time slice in an iteration of the loop. Further connections then wait, with their input in
 * the kernel, so that the loop can do its other work. The addresses that wait get equal parts of
 * the following slices, by deficit round robin (Shreedhar and Varghese, 1995).
 *
 * A process has one scheduler, as it has one event loop for HTTP. */
#ifndef SHOAL_INGRESS_SCHEDULER_READ_SCHEDULER_H
#define SHOAL_INGRESS_SCHEDULER_READ_SCHEDULER_H

#include <stdint.h>

#include <bsd/sys/queue.h>
#include <uv.h>

/* One pod may respond to thousands of addresses, so it must not count as just one more of them.
 * Each lane has its own slices. */
enum read_lane { READ_CLIENTS, READ_PODS, READ_LANES_COUNT };

/* Readers with the same key share their time, and are called in order. */
struct reader_key {
    uint8_t ip[16];    /* In the format of `struct address`. An IPv6 /64 counts as one address. */
    bool is_preferred; /* Authenticated clients may share their address with an attacker. */
};

/* Embedded in the caller's object. Set `read` and `user`, and zero the rest. */
struct reader {
    void (*read)(void *user); /* Handles some input. It may wait again, or close any connection. */
    void *user;
    struct reader_group *group; /* NULL unless the reader is waiting. */
    TAILQ_ENTRY(reader) entry;
};

void read_scheduler_init(uv_loop_t *loop);

/* Returns true if a connection may be read now. Otherwise, it must wait. */
bool read_scheduler_admits(enum read_lane lane);
/* Returns true if the current time slice is over, so that long work should be interrupted. */
bool read_scheduler_is_overdue(void);

/* Calls `reader->read` once, after the current callback has returned. Does nothing if the reader is
 * waiting already. O(log addresses). */
void read_scheduler_wait(struct reader *reader, enum read_lane lane, struct reader_key key);
/* The same in READ_PODS. `ip` is an IPv4 address in host byte order. */
void read_scheduler_wait_for_pod(struct reader *reader, uint32_t ip);
/* Does nothing unless the reader is waiting. */
void read_scheduler_cancel(struct reader *reader);

#endif

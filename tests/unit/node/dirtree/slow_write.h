/* A write(2) that is still in progress long after it has set the file's ctime, as on a slow disk.
 */
#ifndef SHOAL_TESTS_DIRTREE_SLOW_WRITE_H
#define SHOAL_TESTS_DIRTREE_SLOW_WRITE_H

/* Starts to write two pages to `fd`, and returns once the ctime is old enough to be trusted. The
 * second page follows half a second later. Without userfaultfd(2), the write does not stall. */
void slow_write_begin(int fd);
/* Waits until the write has returned. */
void slow_write_end(void);

#endif

#include "tests/unit/node/dirtree/slow_write.h"

#include <check.h>
#include <fcntl.h>
#include <linux/userfaultfd.h>
#include <pthread.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "dirtree/mirror.h"

static int file_fd, faults_fd;
static size_t page_bytes;
static char *pages;
static pthread_t writer, releaser;

static void *write_pages(void *unused)
{
    ck_assert_int_eq(pwrite(file_fd, pages, 2 * page_bytes, 0), 2 * (ssize_t)page_bytes);
    return unused;
}

static void *release_page(void *unused)
{
    struct uffdio_copy copy = {
        .dst = (uintptr_t)pages + page_bytes, .src = (uintptr_t)pages, .len = page_bytes};
    usleep(500000);
    ck_assert(faults_fd < 0 || ioctl(faults_fd, UFFDIO_COPY, &copy) == 0);
    return unused;
}

void slow_write_begin(int fd)
{
    struct uffd_msg fault;
    file_fd = fd;
    page_bytes = (size_t)sysconf(_SC_PAGESIZE);
    pages = mmap(NULL, 2 * page_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    memset(pages, 'x', page_bytes);
    struct uffdio_api api = {.api = UFFD_API};
    struct uffdio_register missing = {.range = {(uintptr_t)pages + page_bytes, page_bytes},
                                      .mode = UFFDIO_REGISTER_MODE_MISSING};
    faults_fd = (int)syscall(SYS_userfaultfd, O_CLOEXEC);
    ck_assert(faults_fd < 0 || (ioctl(faults_fd, UFFDIO_API, &api) == 0 &&
                                ioctl(faults_fd, UFFDIO_REGISTER, &missing) == 0));
    ck_assert_int_eq(pthread_create(&writer, NULL, write_pages, NULL), 0);
    ck_assert(faults_fd < 0 || read(faults_fd, &fault, sizeof(fault)) > 0);
    usleep((DIRTREE_MIRROR_SETTLE_MS + 100) * 1000);
    ck_assert_int_eq(pthread_create(&releaser, NULL, release_page, NULL), 0);
}

void slow_write_end(void)
{
    ck_assert(pthread_join(releaser, NULL) == 0 && pthread_join(writer, NULL) == 0);
    ck_assert_int_eq(munmap(pages, 2 * page_bytes), 0);
    close(faults_fd);
}

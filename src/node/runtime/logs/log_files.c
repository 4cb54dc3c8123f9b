#include "src/node/runtime/logs/log_files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <sys/stat.h>

#include "base/text.h"
#include "src/node/runtime/common/fs.h"
#include "src/node/runtime/logs/cri_format.h"

#define TRIES_MAX   8
#define BLOCK_BYTES 32768

/* Opens a log file by rotation number: 0 is the current file, 1 the previous one, and so on. */
static int open_number(const char *path, unsigned number)
{
    char name[FS_PATH_BYTES_MAX];
    if (number == 0)
        TEXT_COPY(name, path);
    else
        TEXT_FORMAT(name, "%s.%u", path, number);
    return open(name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
}

static bool same_file(int a, int b)
{
    struct stat left;
    struct stat right;
    return fstat(a, &left) == 0 && fstat(b, &right) == 0 && left.st_ino == right.st_ino &&
           left.st_dev == right.st_dev;
}

/* Returns the highest existing rotation number, or -1. Gaps occur only during a rotation. */
static int oldest_number(const char *path)
{
    int oldest = -1;
    for (unsigned number = 0; number < LOG_FILES_MAX; number++) {
        int fd = open_number(path, number);
        if (fd < 0 && number > 1)
            break;
        if (fd < 0)
            continue;
        close(fd);
        oldest = (int)number;
    }
    return oldest;
}

int log_files_open_oldest(const char *path)
{
    for (int tries = 0; tries < TRIES_MAX; tries++) {
        int number = oldest_number(path);
        int fd = number < 0 ? -1 : open_number(path, (unsigned)number);
        if (fd >= 0)
            return fd;
    }
    errno = ENOENT;
    return -1;
}

/* Returns the open file's current rotation number, or -1 if it was deleted. */
static int number_of(const char *path, int fd)
{
    for (unsigned number = 0; number < LOG_FILES_MAX; number++) {
        int other = open_number(path, number);
        if (other < 0 && number > 1)
            return -1;
        if (other < 0)
            continue;
        bool same = same_file(fd, other);
        close(other);
        if (same)
            return (int)number;
    }
    return -1;
}

int log_files_open_next(const char *path, int fd)
{
    for (int tries = 0; tries < TRIES_MAX; tries++) {
        int number = number_of(path, fd);
        if (number == 0)
            break;
        int next =
            number < 0 ? log_files_open_oldest(path) : open_number(path, (unsigned)number - 1);
        if (next < 0)
            continue;
        /* `next` follows `fd` only if no rotation happened while it was being opened. */
        if (number < 0 || number_of(path, fd) == number)
            return next;
        close(next);
    }
    errno = ENOENT;
    return -1;
}

int log_files_open_tail(const char *path, uint64_t lines, struct log_tail *ret_tail)
{
    int fd = open_number(path, 0);
    if (fd < 0) /* The shim is rotating the files. */
        fd = open_number(path, 1);
    if (fd < 0)
        return -1;
    off_t end = lseek(fd, 0, SEEK_END);
    *ret_tail = (struct log_tail){.lines = lines, .unread_bytes = end, .record_end = end};
    return fd;
}

/* Examines the records that start in the last unread block. */
static void search_block(int fd, struct log_tail *tail)
{
    char block[BLOCK_BYTES + LOG_RECORD_EXTRA_MAX]; /* With the head of the last record. */
    off_t start = tail->unread_bytes > BLOCK_BYTES ? tail->unread_bytes - BLOCK_BYTES : 0;
    size_t left = (size_t)(tail->unread_bytes - start);
    ssize_t count = pread(fd, block, left + LOG_RECORD_EXTRA_MAX, start);
    tail->unread_bytes = start;
    if (count < (ssize_t)left)
        return;
    for (const char *newline = block; newline != NULL;) {
        newline = memrchr(block, '\n', left);
        left = newline != NULL ? (size_t)(newline - block) : 0;
        size_t at = newline != NULL ? left + 1 : 0;
        if ((newline == NULL && start > 0) || start + (off_t)at >= tail->record_end)
            continue;
        if (tail->has_record && !log_record_is_partial(block + at, (size_t)count - at) &&
            --tail->lines == 0)
            return;
        tail->has_record = true;
        tail->record_end = start + (off_t)at;
    }
}

void log_files_seek_tail(const char *path, int *fd, struct log_tail *tail)
{
    if (tail->unread_bytes > 0) {
        search_block(*fd, tail);
        (void)lseek(*fd, tail->record_end, SEEK_SET);
        return;
    }
    int number = number_of(path, *fd);
    int older = number < 0 ? -1 : open_number(path, (unsigned)number + 1);
    if (older < 0) {
        tail->lines = 0; /* The log is shorter. */
    } else if (same_file(*fd, older)) {
        close(older); /* The files were rotated just now; try again. */
    } else {
        close(*fd);
        *fd = older;
        tail->unread_bytes = tail->record_end = lseek(older, 0, SEEK_END);
    }
}

/* Copies the text of the log record in `line` to `ret_line`, unless the text is blank. */
static void take_line(const char *line, size_t line_bytes, char *ret_line)
{
    struct log_record record;
    if (!log_record_parse(line, line_bytes, &record))
        return;
    while (record.text_bytes > 0 && strchr(" \t\r", *record.text) != NULL) {
        record.text++;
        record.text_bytes--;
    }
    if (record.text_bytes > 0)
        snprintf(ret_line, LOG_LAST_LINE_BYTES_MAX, "%.*s", (int)record.text_bytes, record.text);
}

void log_files_last_line(const char *path, char ret_line[static LOG_LAST_LINE_BYTES_MAX])
{
    char block[2 * LOG_PIECE_BYTES_MAX]; /* Larger than the longest record. */
    struct stat status;
    ret_line[0] = '\0';
    int fd = open_number(path, 0);
    if (fd < 0)
        return;
    off_t start = fstat(fd, &status) == 0 && status.st_size > (off_t)sizeof(block)
                      ? status.st_size - (off_t)sizeof(block)
                      : 0;
    ssize_t count = pread(fd, block, sizeof(block), start);
    close(fd);
    const char *end = block + (count > 0 ? count : 0);
    for (const char *line = block, *newline = NULL; line < end; line = newline + 1) {
        newline = memchr(line, '\n', (size_t)(end - line));
        if (newline == NULL)
            return;
        take_line(line, (size_t)(newline - line), ret_line);
    }
}

#include <fcntl.h>
#include <signal.h>
#include <sys/resource.h>

#include "base/bytes.h"
#include "os/space.h"
#include "src/features/backups/agent/spool.h"
#include "tests/unit/node/disk/disk_fixture.h"

static const char *const pieces[] = {"password", "a piece that is longer than the others", "end"};
static int fd; /* The spool's file. */

static struct spool *fill(const char *directory)
{
    close(fd = open("/", O_RDONLY | O_CLOEXEC));
    struct spool *spool = spool_new(directory);
    for (size_t i = 0; i < 3; i++) {
        spool_add(spool, text_bytes(pieces[i]));
        spool_add(spool, text_bytes(""));
    }
    return spool;
}

/* The file takes all pieces, all but the second, or cannot be created. */
START_TEST(pieces_return_in_order)
{
    struct bytes piece;
    struct rlimit limit;
    space_set_reserve(1);
    signal(SIGXFSZ, SIG_IGN);
    getrlimit(RLIMIT_FSIZE, &limit);
    setrlimit(RLIMIT_FSIZE, &(struct rlimit){_i == 1 ? 100 : limit.rlim_cur, limit.rlim_max});
    struct spool *spool = fill(_i == 2 ? fixture_path("missing") : fixture_directory);
    setrlimit(RLIMIT_FSIZE, &limit);
    for (size_t i = 0; i < 3; i++)
        ck_assert(spool_read(spool, &piece, &fixture_error) == 0 &&
                  bytes_equal_string(piece, pieces[i]));
    ck_assert(spool_read(spool, &piece, &fixture_error) == 0 && piece.size_bytes == 0);
    spool_free(spool);
}
END_TEST

START_TEST(the_file_is_encrypted_and_verified)
{
    char file[100];
    struct bytes piece;
    space_set_reserve(1);
    struct spool *spool = fill(fixture_directory);
    ck_assert_int_eq(pread(fd, file, sizeof(file), 0), sizeof(file));
    ck_assert_ptr_null(memmem(file, sizeof(file), pieces[0], strlen(pieces[0])));
    ck_assert_int_eq(ftruncate(fd, 30), 0);
    ck_assert_int_eq(spool_read(spool, &piece, &fixture_error), -1);
    spool_free(spool);
}
END_TEST

int main(void)
{
    TCase *cases = tcase_create("spool");
    tcase_add_loop_test(cases, pieces_return_in_order, 0, 3);
    tcase_add_test(cases, the_file_is_encrypted_and_verified);
    return fixture_run(cases, "agent/spool");
}

/* Tests which blobs a pull may use. The linker replaces the cluster with one peer. */
#include <check.h>
#include <string.h>
#include <unistd.h>

#include "api/host/images.h"
#include "base/array.h"
#include "image/digest.h"
#include "src/agent/agent_internal.h"
#include "src/agent/cluster/peer_bridge.h"
#include "src/agent/images/blob_proofs.h"
#include "src/agent/images/digest_ranking.h"
#include "src/agent/images/peer_source.h"

#define BLOB "private"
#define OK   "HTTP/1.1 200 OK\r\nContent-Length: 7\r\n"

enum { SELF = 1, PEER };

static const char *peer_response;

typeof(jobs_call) __wrap_jobs_call;
typeof(ranking_add_members) __wrap_ranking_add_members;
typeof(bridge_open) __wrap_bridge_open;
typeof(image_store_list_users) __wrap_image_store_list_users;

void __wrap_jobs_call(struct jobs *jobs, void (*function)(void *owner, void *argument),
                      void *argument)
{
    static struct agent agent;
    function(&agent, argument);
}

uint64_t __wrap_ranking_add_members(struct ranking *ranking, const struct core *core)
{
    ranking_add(ranking, PEER);
    return SELF;
}

/* The socket stays open, so that the request can be sent. */
void __wrap_bridge_open(struct agent *agent, uint64_t node, int fd)
{
    ck_assert_int_gt(write(fd, peer_response, strlen(peer_response)), 0);
}

void __wrap_image_store_list_users(struct image_store *store, const char *digest,
                                   const char *diff_id, struct image_strings *ids)
{
}

static int deny_blob(void *context, const struct image_reference *reference, const char *digest,
                     uint64_t size_bytes, uint64_t offset_bytes, const struct image_sink *sink,
                     struct error *error)
{
    return error_set(error, ERROR_DENIED, "denied");
}

static int discard(void *context, const void *data, size_t size_bytes, struct error *error)
{
    return 0;
}

static struct blob_proofs *proofs;
static char digest[IMAGE_DIGEST_BYTES_MAX];

static void setup(void)
{
    proofs = blob_proofs_new("/nonexistent", NULL);
    digest_of(BLOB, strlen(BLOB), digest);
}

static void teardown(void)
{
    blob_proofs_free(proofs);
}

static struct peers *peers_of(const char *image, const char *secrets)
{
    static const struct image_source registry = {.blob = deny_blob};
    static struct peers_progress progress;
    return peers_new(&(struct peers_options){.image = image,
                                             .secrets = secrets,
                                             .registry = &registry,
                                             .pinned_digest = "",
                                             .authorizes = true,
                                             .proofs = proofs,
                                             .progress = &progress});
}

static const struct {
    const char *response;
    bool proves;
} responses[] = {
    {OK "\r\n{     }", true},
    {"HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n", false},
};

START_TEST(only_a_peer_that_has_a_proof_proves_a_blob)
{
    struct peers *peers = peers_of("evil.example/web", "shop/login");
    const struct image_source *source = peers_source(peers);
    const struct image_verified_blob blob = {.digest = digest, .size_bytes = strlen(BLOB)};
    peer_response = responses[_i].response;
    ck_assert_int_eq(source->authorize(source->context, NULL, &blob, &ERROR_INIT) == 0,
                     responses[_i].proves);
    ck_assert_int_eq(blob_proofs_have(proofs, "shop/login", digest, NULL), responses[_i].proves);
    peers_free(peers);
}
END_TEST

START_TEST(a_blob_from_a_peer_counts_as_relayed)
{
    struct peers *peers = peers_of("evil.example/web", "");
    const struct image_source *source = peers_source(peers);
    const struct image_sink sink = {.write = discard};
    peer_response = OK "\r\n" BLOB;
    ck_assert(!source->is_relayed(source->context, digest));
    ck_assert_int_eq(source->blob(source->context, NULL, digest, 7, 0, &sink, &ERROR_INIT), 0);
    ck_assert(source->is_relayed(source->context, digest));
    peers_free(peers);
}
END_TEST

START_TEST(an_origin_is_a_registry_and_the_namespace_of_the_secrets)
{
    static const char *const rows[][3] = {
        {"nginx:1", "", "docker.io/"},
        {"docker.io/team/web", "shop/a,shop/b", "docker.io/shop"},
        {"evil.example:5000/team/web:1", "", "evil.example:5000/"},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(rows); i++) {
        struct peers *peers = peers_of(rows[i][0], rows[i][1]);
        ck_assert_pstr_eq(peers_source(peers)->origin, rows[i][2]);
        peers_free(peers);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/peer_source");
    TCase *tcase = tcase_create("peer_source");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, only_a_peer_that_has_a_proof_proves_a_blob, 0,
                        ARRAY_LENGTH(responses));
    tcase_add_test(tcase, a_blob_from_a_peer_counts_as_relayed);
    tcase_add_test(tcase, an_origin_is_a_registry_and_the_namespace_of_the_secrets);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}

/* Tests that a client of the journal either converges on the current state or is told to list
 * again, regardless of when it reads and which changes it misses. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/prng.h"
#include "read/journal.h"

#define KEYS_COUNT    12
#define CLIENTS_COUNT 4
#define PEER          UINT64_C(0x5a)

static struct instant at_ms(uint64_t ms)
{
    return (struct instant){.boot_ms = 1000 + ms, .wall_ms = UINT64_C(1748736000000) + ms};
}

static const char *key_of(size_t i, char text[static 24])
{
    (void)snprintf(text, 24, "pods/default/p%zu", i);
    return text;
}

/* ---- a client that applies journal entries */

struct client {
    bool has[KEYS_COUNT];
    unsigned version[KEYS_COUNT];
    uint64_t position, seen;
};

struct world {
    struct journal *journal;
    struct instant now;
    struct prng prng;
    bool there[KEYS_COUNT];
    unsigned version[KEYS_COUNT]; /* Increases with every change, even across deletions. */
    struct client clients[CLIENTS_COUNT];
};

static uint64_t draw(struct world *world, uint64_t end)
{
    return prng_next(&world->prng) % end;
}

static void list(struct world *world, struct client *client)
{
    memcpy(client->has, world->there, sizeof(client->has));
    memcpy(client->version, world->version, sizeof(client->version));
    client->position = client->seen = journal_position(world->journal, world->now);
}

static void apply(const struct world *world, struct client *client, size_t i,
                  const struct journal_events *events)
{
    if (events->deleted)
        client->has[i] = false;
    if (events->modified)
        ck_assert_msg(client->has[i], "p%zu is modified, but was never added", i);
    if (events->added || events->modified) {
        ck_assert_uint_ge(world->version[i], client->version[i]); /* Versions never go backward. */
        client->has[i] = true;
        client->version[i] = world->version[i];
    }
}

static void follow(const struct world *world, struct client *client)
{
    uint64_t from = client->position;
    for (const struct journal_entry *entry = journal_first(world->journal, from); entry != NULL;
         entry = journal_next(entry)) {
        size_t i = strtoul(entry->key + strlen("pods/default/p"), NULL, 10);
        struct journal_events events = journal_events(entry, world->there[i], from, client->seen);
        apply(world, client, i, &events);
        client->position = entry->changed;
    }
    for (size_t i = 0; i < KEYS_COUNT; i++) {
        ck_assert_int_eq(client->has[i], world->there[i]);
        ck_assert(!client->has[i] || client->version[i] == world->version[i]);
    }
}

static void change_one(struct world *world)
{
    char key[24];
    size_t i = draw(world, KEYS_COUNT);
    bool goes = world->there[i] && draw(world, 2) == 0;
    enum effect_change change = !world->there[i] ? EFFECT_APPEARED
                                : goes           ? EFFECT_VANISHED
                                                 : EFFECT_CHANGED;
    world->there[i] = !goes;
    world->version[i]++;
    (void)journal_note(world->journal, world->now, key_of(i, key), change,
                       (struct bytes){(const uint8_t *)key, goes ? 3 : 0});
}

/* Fails if journal_note() leaves an updated entry at its old position. */
START_TEST(clients_converge_on_the_current_state)
{
    struct world world = {.now = at_ms(0)};
    prng_seed(&world.prng, (uint64_t)_i);
    world.journal = journal_new(world.now);
    for (size_t i = 0; i < CLIENTS_COUNT; i++)
        list(&world, &world.clients[i]);
    for (unsigned step = 0; step < 400; step++) {
        struct client *client = &world.clients[draw(&world, CLIENTS_COUNT)];
        if (draw(&world, 3) == 0)
            world.now = at_ms(world.now.boot_ms - 1000 + draw(&world, 30000));
        if (draw(&world, 4) > 0)
            change_one(&world);
        else if (client->position < journal_dropped(world.journal))
            list(&world, client);
        else
            follow(&world, client);
        journal_validate(world.journal);
    }
    journal_free(world.journal);
}
END_TEST

/* ---- resuming */

START_TEST(a_local_revision_resumes_exactly)
{
    struct journal *journal = journal_new(at_ms(0));
    uint64_t position = 0;
    (void)journal_note(journal, at_ms(10), "pods/default/a", EFFECT_APPEARED, (struct bytes){NULL});
    uint64_t revision = journal_revision(journal, at_ms(20), PEER);
    (void)journal_note(journal, at_ms(20), "pods/default/b", EFFECT_APPEARED, (struct bytes){NULL});
    ck_assert(journal_resume(journal, at_ms(30), revision, PEER, &position));
    const struct journal_entry *first = journal_first(journal, position);
    ck_assert_str_eq(first->key, "pods/default/b");
    ck_assert_ptr_null(journal_next(first));
    journal_free(journal);
}
END_TEST

/* For a revision from another peer, the journal cannot know which changes the client has seen. */
START_TEST(a_remote_revision_replays_the_last_minute)
{
    struct journal *journal = journal_new(at_ms(0));
    uint64_t position = 0, elsewhere = at_ms(100000).wall_ms << 16;
    (void)journal_note(journal, at_ms(30000), "pods/default/a", EFFECT_APPEARED,
                       (struct bytes){NULL});
    (void)journal_note(journal, at_ms(50000), "pods/default/b", EFFECT_APPEARED,
                       (struct bytes){NULL});
    ck_assert(journal_resume(journal, at_ms(100500), elsewhere, PEER, &position));
    ck_assert_str_eq(journal_first(journal, position)->key, "pods/default/b");
    /* A partitioned node rejoins, bringing changes that the client may have missed. */
    journal_rejoined(journal, at_ms(90000));
    ck_assert(!journal_resume(journal, at_ms(100500), elsewhere, PEER, &position));
    elsewhere = at_ms(161000).wall_ms << 16;
    ck_assert(journal_resume(journal, at_ms(161000), elsewhere, PEER, &position));
    /* Revisions from this node still resume. */
    uint64_t own = journal_revision(journal, at_ms(80000), PEER);
    ck_assert(journal_resume(journal, at_ms(100500), own, PEER, &position));
    journal_free(journal);
}
END_TEST

START_TEST(an_expired_revision_is_not_resumed)
{
    struct journal *journal = journal_new(at_ms(0));
    uint64_t position = 0, revision = journal_revision(journal, at_ms(100), PEER);
    char key[32];
    ck_assert(!journal_resume(journal, at_ms(100), at_ms(50).wall_ms << 16, PEER, &position));
    ck_assert(!journal_resume(journal, at_ms(100), 17, PEER, &position));
    ck_assert(!journal_resume(journal, at_ms(100), UINT64_MAX, PEER, &position));
    for (unsigned i = 0; i <= JOURNAL_ENTRIES_MAX; i++) {
        (void)snprintf(key, sizeof(key), "pods/default/p%u", i);
        (void)journal_note(journal, at_ms(200), key, EFFECT_APPEARED, (struct bytes){NULL});
    }
    journal_validate(journal);
    ck_assert(!journal_resume(journal, at_ms(300), revision, PEER, &position));
    revision = journal_revision(journal, at_ms(400), PEER);
    (void)journal_note(journal, at_ms(500 + JOURNAL_KEEP_MS), "pods/default/x", EFFECT_APPEARED,
                       (struct bytes){NULL});
    (void)journal_note(journal, at_ms(500 + 2 * JOURNAL_KEEP_MS), "pods/default/y", EFFECT_APPEARED,
                       (struct bytes){NULL});
    ck_assert(!journal_resume(journal, at_ms(500 + 2 * JOURNAL_KEEP_MS),
                              journal_revision(journal, at_ms(300), PEER) - (UINT64_C(1) << 50),
                              PEER, &position));
    journal_free(journal);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/journal");
    TCase *tcase = tcase_create("journal");
    tcase_add_loop_test(tcase, clients_converge_on_the_current_state, 0, 50);
    tcase_add_test(tcase, a_local_revision_resumes_exactly);
    tcase_add_test(tcase, a_remote_revision_replays_the_last_minute);
    tcase_add_test(tcase, an_expired_revision_is_not_resumed);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

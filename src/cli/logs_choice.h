/* Whose logs a command line means: a pod, or all pods of a workload or with some labels. */
#ifndef SHOAL_CLI_LOGS_CHOICE_H
#define SHOAL_CLI_LOGS_CHOICE_H

#include "arguments.h"
#include "client.h"
#include "spec/kind.h"

struct logs_choice {
    const char *namespace_name;
    const char *container; /* NULL: all main ones */
    bool all_containers;   /* also init and ephemeral ones */
    /* One of them: */
    const char *pod;
    const struct spec_kind_info *kind; /* of a workload, and its name */
    const char *name;
    const char *selector; /* labels */
    long tail; /* so many last lines of each, unless the options say otherwise; -1: all */
    long count_max;
    /* What logs_choose() found. */
    struct logs_item {
        char *pod, *container;
    } * items;
    size_t count, capacity;
    bool is_over; /* no pod will write any more, and none will come */
};

/* "web-0", "pod/web-0", "deployment/web". */
int logs_choice_parse(struct logs_choice *choice, const char *typed, struct error *error);
/* Fills `items` anew. ERROR_NOT_FOUND: no such object, or it has no pods; ERROR_LIMIT: too many. */
int logs_choose(struct client *client, struct logs_choice *choice, struct error *error);
void logs_choice_fini(struct logs_choice *choice);

/* ---- logs.c */
/* What both `shoal logs` and `shoal pipeline logs` understand. */
/* clang-format off */
#define LOGS_OPTIONS                                                                               \
    {.name = "namespace", .letter = 'n', .value = "NAME", .help = "look there [default]"},         \
    {.name = "container", .letter = 'c', .value = "NAME", .help = "which one, if it has several"}, \
    {.name = "all-containers", .help = "of every one, also those that ran before the others"},     \
    {.name = "follow", .letter = 'f', .help = "go on as more is written, also by new pods"},       \
    {.name = "previous", .letter = 'p', .help = "of the container before its last restart"},       \
    {.name = "tail", .value = "LINES", .help = "only the last lines of each [all; with -l 10]"},   \
    {.name = "since", .value = "DURATION", .help = "only what is younger, such as 30s, 5m, 2h"},   \
    {.name = "since-time", .value = "TIME",                                                        \
     .help = "only what came after that, such as 2026-01-31T12:00:00Z"},                           \
    {.name = "timestamps", .help = "begin each line with its time"},                               \
    {.name = "prefix",                                                                             \
     .help = "begin each line with its pod and container [if there are several]"},                 \
    {.name = "max-log-requests", .value = "N", .help = "how many containers at once [50]"}
/* clang-format on */
struct cli;
/* Prints them as the options say. `choice` says whose they are, and `tail`; the rest of it is
 * filled in, and freed. Returns the exit code. */
int logs_run(struct cli *cli, const struct cli_arguments *arguments, struct logs_choice *choice);

#endif

/* How a feature extends the core (src/features/README.md). */
#ifndef SHOAL_STEP_HOOKS_H
#define SHOAL_STEP_HOOKS_H

#include "base/hooks.h"
#include "controllers/control.h"

struct core;
struct core_config;
struct object_controller;

struct core_hooks {
    /* Objects whose keys start with this have encrypted values, which a key rotation renews. */
    const char *sealed_prefix;
    /* NULL-terminated. See controllers/reconcile/object_controller.h. */
    const struct object_controller *const *object_controllers;

    /* A cluster controller (controllers/README.md, "The contract"). `create` returns its state. */
    void *(*create)(const struct core_config *config);
    void (*destroy)(void *state);
    void (*object_changed)(void *state, const struct store *store, const char *key,
                           boot_ms_t now_boot_ms);
    void (*members_changed)(void *state, boot_ms_t now_boot_ms);
    void (*keys_changed)(void *state, boot_ms_t now_boot_ms);
    /* Takes the `content` of an EVENT_FEATURE. */
    void (*take_event)(void *state, struct instant now, const void *content,
                       const struct control_output *output);
    /* Returns when `run` is due, or BOOT_MS_NEVER. */
    boot_ms_t (*deadline)(const void *state);
    void (*run)(void *state, const struct core *core, const struct control_view *view,
                const struct control_output *output);
};

extern const struct core_hooks *const features_core[];

/* Returns what the feature's `create` has returned. */
void *core_feature_state(const struct core *core, const struct core_hooks *feature);

/* Calls a hook of every cluster controller that has it, with the controller's state. */
#define CORE_HOOKS_CALL(core, hook, ...)                                                           \
    do {                                                                                           \
        HOOKS_FOREACH (table, features_core, hook)                                                 \
            (*table)->hook((core)->feature_states[table - features_core], __VA_ARGS__);            \
    } while (0)

#endif

/* Builds a container's device allowlist, as text for the cgroup v1 `devices` controller or as a BPF
 * program for v2 (device_filter.h). Privileged containers have no allowlist. Performs no I/O. */
#ifndef SHOAL_RUNTIME_CGROUP_DEVICE_RULES_H
#define SHOAL_RUNTIME_CGROUP_DEVICE_RULES_H

#include <stddef.h>
#include <stdint.h>

#include <linux/bpf.h>

#include "runtime/pod.h"

#define DEVICE_ANY             UINT32_MAX
#define DEVICE_RULES_MAX       (16 + RUNTIME_DEVICES_MAX)
#define DEVICE_RULE_TEXT_BYTES 40
/* Eight instructions per rule, plus the prologue and epilogue. */
#define DEVICE_PROGRAM_MAX (8 * DEVICE_RULES_MAX + 8)

/* A device allowlist entry. An access is allowed only if one rule covers all of the requested
 * access flags. */
struct device_rule {
    bool block;
    uint32_t major, minor; /* May be DEVICE_ANY. */
    uint32_t access;       /* BPF_DEVCG_ACC_* flags. */
};

/* Returns the number of rules, at most DEVICE_RULES_MAX. */
size_t device_rules_of(const struct runtime_container *container, struct device_rule *ret_rules);
/* Formats a rule such as "c 1:3 rwm" (cgroup-v1/devices.rst). */
void device_rule_text(const struct device_rule *rule, char text[static DEVICE_RULE_TEXT_BYTES]);
/* Compiles a program that takes a `struct bpf_cgroup_dev_ctx` and returns 1 to allow or 0 to deny.
 * Returns the instruction count, at most DEVICE_PROGRAM_MAX. */
size_t device_rules_compile(const struct device_rule *rules, size_t count,
                            struct bpf_insn *ret_program);

#endif

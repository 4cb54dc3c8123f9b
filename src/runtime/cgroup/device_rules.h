/*
 * Which devices a container may use: one list, which the v1 `devices` controller takes as text and
 * v2 as a BPF program (device_filter.h). A privileged container has none. Pure.
 */
#ifndef SHOAL_RUNTIME_DEVICE_RULES_H
#define SHOAL_RUNTIME_DEVICE_RULES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <linux/bpf.h>

#include "runtime/pod.h"

#define DEVICE_ANY             UINT32_MAX
#define DEVICE_RULES_MAX       (16 + RUNTIME_DEVICES_MAX)
#define DEVICE_RULE_TEXT_BYTES 40
/* Of a program: eight for each rule, and those around them. */
#define DEVICE_PROGRAM_MAX (8 * DEVICE_RULES_MAX + 8)

/* What is allowed; whatever no rule allows as a whole is not. */
struct device_rule {
    bool block;
    uint32_t major, minor; /* or DEVICE_ANY */
    uint32_t access;       /* BPF_DEVCG_ACC_... */
};

/* Returns their number, at most DEVICE_RULES_MAX. */
size_t device_rules_of(const struct runtime_container *container, struct device_rule *ret_rules);
/* "c 1:3 rwm" (cgroup-v1/devices.rst). */
void device_rule_text(const struct device_rule *rule, char text[static DEVICE_RULE_TEXT_BYTES]);
/* A program for struct bpf_cgroup_dev_ctx that returns 1 for what is allowed, else 0. Returns the
 * number of its instructions, at most DEVICE_PROGRAM_MAX. */
size_t device_rules_compile(const struct device_rule *rules, size_t count,
                            struct bpf_insn *ret_program);

#endif

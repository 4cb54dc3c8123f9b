/* The devices that devices.c has chosen for one container, as input for podspec.c. */
#ifndef SHOAL_AGENT_PODSPEC_GRANT_H
#define SHOAL_AGENT_PODSPEC_GRANT_H

#include "device/edits.h"

/* Everything is in the podspec's arena. */
struct podspec_grant {
    struct device_edits edits;             /* The targets of libraries are absolute here. */
    const char *held[RUNTIME_DEVICES_MAX]; /* The names of the shares (device/device_choice.h). */
    size_t held_count;
};

#endif

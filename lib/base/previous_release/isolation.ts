/** The first release whose secured nodes isolate their applications without being told. */
export const ISOLATES_BY_DEFAULT = "0.9.0";
/** The first release whose package has an AppArmor profile, and starts the node under it. */
export const HAS_APPARMOR_PROFILE = "0.9.0";

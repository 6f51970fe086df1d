# Recognizes what earlier releases have left on a host.

# The SHA-256 of the unit files that were released before there was a package to compare with.
UNPACKAGED_UNITS="9d60d915b2dee9fc791986f662251f0406e2ec3c3e97f8de707da12650558f3c
afe77f1e5bb7d8323a7ddfd590aab9cf1d9756cc9b4601ed26281683dd404301"

"""Splits settings into their secrets and the rest.

Ansible blanks out each value of a no_log option wherever it appears, also a 7 or "hourly", so only secrets go into one.
"""

import re
from collections.abc import Mapping

PUBLIC_URLS = ("url", "endpoint", "endpoints", "repository")
PUBLIC_VARIABLES = ("AWS_REGION", "AWS_DEFAULT_REGION", "AWS_PROFILE", "BACKUP_MAX_AGE", "TZ")


def is_secret(key, value):
    """Also finds a secret below a mistyped key, which etcdkit refuses only after Ansible has logged it."""
    if value in (None, "", "none") or isinstance(value, bool):
        return False
    if key == "user" and ":" not in str(value):
        return False
    if re.search("pass|token|user|secret|proxy|ping|chat", str(key), re.IGNORECASE):
        return True
    return "://" in str(value) and (key not in PUBLIC_URLS or re.search("[@?]", str(value)) is not None)


def select_variables(variables, secret):
    """Like select. Any variable may be a secret, unless it is a switch, or its name is known."""
    def is_public(name, value):
        return not value or str(value).lower() in ("true", "false") or name in PUBLIC_VARIABLES

    return {name: value for name, value in (variables or {}).items() if is_public(name, value) != secret}


def select(settings, secret):
    """Returns the secret settings, or all others. Both parts have the same nested mappings."""
    if not isinstance(settings, Mapping):
        return {} if secret else settings
    return {key: select(value, secret) if isinstance(value, Mapping) else value
            for key, value in settings.items() if isinstance(value, Mapping) or is_secret(key, value) == secret}


class FilterModule:
    def filters(self):
        return {
            "etcdkit_secrets": lambda settings: select(settings, secret=True),
            "etcdkit_without_secrets": lambda settings: select(settings, secret=False),
            "etcdkit_secret_variables": lambda variables: select_variables(variables, secret=True),
            "etcdkit_public_variables": lambda variables: select_variables(variables, secret=False),
        }

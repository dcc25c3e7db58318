#!/usr/bin/python
"""Writes the settings of etcdkit and applies its jobs, or else puts the earlier settings back.

All of it is one step on the node, so that a lost connection cannot leave untested settings there.
The result has the lines of a report. If refused is true, they say why the play must fail.
"""

import json
import os
import re
import signal
import tempfile
import textwrap

from ansible.module_utils.basic import AnsibleModule

FOLDER = "/etc/etcdkit"
CONFIG, JOBS, VARIABLES, STORE_CA = "config.yaml", "jobs.yaml", "backup.env", "store-ca.crt"
HEADER = "# Ansible replaces this file.\n"
BEGIN, END = "# BEGIN ANSIBLE MANAGED BLOCK\n", "# END ANSIBLE MANAGED BLOCK\n"
SELECTING_RULES = ["keepLast", "keepHourly", "keepDaily", "keepWeekly", "keepMonthly", "keepYearly", "keepWithin"]
SERVER_KEYS = ["endpoint", "azureEndpoint", "region", "addressing", "ca", "insecureSkipVerify", "checksum", "profile", "proxy", "retryFor"]


class Failure(Exception):
    """Its arguments are lines for the operator."""


def entries(mapping):
    """Returns the settings that have a value, in the order of the files."""
    return [(key, mapping[key]) for key in sorted(mapping, key=str.lower) if mapping[key] not in (None, "")]


def merged(settings, secrets):
    """Puts the secrets back among the other settings."""
    if not isinstance(settings, dict) or not isinstance(secrets, dict):
        return secrets or settings
    return {key: merged(settings.get(key), secrets.get(key)) for key in {**settings, **secrets}}


def to_yaml(mapping, indent=""):
    text = ""
    for key, value in entries(mapping):
        if isinstance(value, dict):
            inner = to_yaml(value, indent + "  ")
            text += f"{indent}{key}:\n{inner}" if inner else f"{indent}{key}: {{}}\n"
        else:  # YAML does not accept the surrogate pairs of JSON
            quoted = re.sub("[^ -~]", lambda match: f"\\U{ord(match[0]):08x}", json.dumps(value, ensure_ascii=False))
            text += f"{indent}{key}: {quoted}\n"
    return text


def with_variables(text, variables, more_lines):
    """Replaces the role's part of backup.env. etcdkit keeps variables of its own there, such as the limit of the age check."""
    block = BEGIN + more_lines
    for name, value in entries(variables):
        if isinstance(value, (dict, list)) or re.search("[\r\0]", str(value)):
            raise Failure(f"{name} in etcdkit_variables must be plain text, without a carriage return.", "Put it in quotes, after !unsafe.")
        block += name + '="' + re.sub(r'["\\$`]', r"\\\g<0>", str(value)) + '"\n'
    if BEGIN in text and END in text:
        return text.partition(BEGIN)[0] + block + END + text.rpartition(END)[2]
    return (text.rstrip("\n") + "\n" if text else "") + block + END


def rules_in(config, repository):
    """Returns the retention rules of a repository in the text of a config.yaml. A node need not have a parser for YAML."""
    further = re.compile(r"^  ([^\s:]+):\n(?=(?:    .*\n)*?    context:)((?:    .*\n)+)", re.MULTILINE)
    text = further.sub("", config or "") if repository == "main" else dict(further.findall(config or "")).get(repository, "")
    return dict(re.findall(r"""\b(keep(?:Log|ByMember)|maxSize|%s): *["']?([\w.]+)""" % "|".join(SELECTING_RULES), text))


def selects_backups(rules):
    return any(re.search("[1-9]", str(rules.get(rule))) for rule in SELECTING_RULES)  # 0 means no rule


def differences(subject, old, new):
    lines = []
    for key in sorted({*old, *new}):
        if old.get(key) != new.get(key):
            lines.append(f"{subject}: {key} would be {new.get(key, 'unset')} (is {old.get(key, 'unset')})")
    return lines


def read(name):
    try:
        with open(os.path.join(FOLDER, name), encoding="utf-8", errors="surrogateescape", newline="") as file:
            return file.read()
    except FileNotFoundError:
        return None


def write(folder, name, text):
    """Replaces a file at once. None deletes it."""
    path = os.path.realpath(os.path.join(folder, name))
    if text is None:
        os.remove(path)
        return
    with tempfile.NamedTemporaryFile(dir=os.path.dirname(path), prefix="." + name, delete=False) as file:
        try:
            file.write(text.encode("utf-8", "surrogateescape"))
            file.flush()
            os.fsync(file.fileno())
            os.replace(file.name, path)
        except OSError:
            os.remove(file.name)
            raise


def install(files):
    for name, text in files.items():
        if read(name) != text:
            write(FOLDER, name, text)


def with_action(result, *actions):
    return [job["name"] for job in result.get("jobs", []) if job["action"] in actions]


class Node:
    def __init__(self, module):
        self.module, self.wanted = module, merged(module.params["settings"], module.params["secrets"])
        self.jobs, self.clusters = dict(self.wanted["jobs"] or {}), self.wanted["clusters"] or {}
        self.report, self.changed = [], False

    def warn(self, text):
        self.module.warn(f"{self.module.params['host']}: {text}")

    def etcdkit(self, *args, folder=FOLDER):
        """Returns whether a command has succeeded, its result, and its messages."""
        command = [self.module.params["program"], *args, "--config", os.path.join(folder, CONFIG), "--output", "json"]
        code, out, err = self.module.run_command(command, expand_user_and_vars=False)
        messages = []
        for line in err.replace(folder, FOLDER).splitlines():
            if line.startswith('{"error":'):
                error = json.loads(line)
                line = error["error"] + "\n" + error.get("hint", "")
            messages += re.sub("^etcdkit: ", "", line).splitlines()
        return code == 0, json.loads(out) if out.startswith("{") else {}, messages

    def repositories(self):
        base = dict(self.wanted["repository_defaults"] or {})
        if self.wanted["store_ca"]:
            base["ca"] = os.path.join(FOLDER, STORE_CA)
        own = {**dict.fromkeys(self.wanted["repository_keys"]), **self.wanted["repository"]}  # omit means null
        keys = {"encryptTo": self.wanted["public_keys"]}
        main = {**self.with_rules("main", base, own), **keys}
        repositories = {"main": main}
        for name, cluster in self.clusters.items():
            own = cluster["repository"]
            shared = {key: value for key, value in base.items() if key not in ("nodeFiles", "include")}
            is_same_kind = own["url"].partition("://")[0] == main["url"].partition("://")[0]
            if is_same_kind and not own.get("endpoint") and not own.get("azureEndpoint"):
                shared.update({key: main[key] for key in SERVER_KEYS if key in main})
            repositories[name] = {**keys, **self.with_rules(name, shared, own), "context": name}
        return repositories

    def with_rules(self, name, base, own):
        """Returns the settings of a repository, with the default rules that apply to it."""
        defaults, present = dict(entries(self.wanted["retention"] or {})), rules_in(read(CONFIG), name)
        if not any(key.startswith(("keep", "maxSize")) for key in own):
            return {**base, **defaults, **own}
        if not selects_backups(own):  # without such a rule, all backups stay
            return {**base, **own}
        risky = self.risky_defaults([rule for rule in defaults if rule not in {**base, **own}], present)
        if risky:
            self.warn(f"not adding the default {', '.join(risky)}, which could delete what this node keeps now. "
                      f"Set each in {'etcdkit_repository' if name == 'main' else 'etcdkit_clusters'}, to null or to a value, so that a new node prunes in the same way.")
        return {**{rule: value for rule, value in defaults.items() if rule not in risky}, **base, **own}

    def risky_defaults(self, defaults, present):
        """Returns the defaults that a node with rules of its own lacks, and that would make it delete more.

        Below a limit of the size, that is each of them, because additional backups displace the oldest ones.
        """
        if not selects_backups(present):
            return []
        is_limited = "maxSize" in present or "max-size" in (read(JOBS) or "")
        return [rule for rule in defaults if rule not in present and (is_limited or rule in ("keepLog", "maxSize"))]

    def files(self):
        context, variables = self.wanted["context"], dict(self.wanted.get("variables") or {})
        if context:
            variables["ETCDKIT_CONTEXT"] = "main"
        of_node = "ETCDKIT_CONTEXT=\n" if self.clusters and not context else ""  # so that no current context becomes the cluster of @main
        contexts = {**({"main": context} if context else {}), **{name: cluster["context"] for name, cluster in self.clusters.items()}}
        files = {STORE_CA: self.wanted["store_ca"]} if self.wanted["store_ca"] else {}
        files[VARIABLES] = with_variables(read(VARIABLES) or "", variables, of_node)
        files[CONFIG] = HEADER + to_yaml({"contexts": contexts or None, "repositories": self.repositories()})
        files[JOBS] = HEADER + to_yaml({"chat-url": self.wanted.get("chat_url"), "jobs": self.jobs})
        return files

    def check_jobs(self):
        """Refuses a job without a value. Left out like any other null, it would never run, although jobs.yaml accepts the same line."""
        lines = [f"The job {name} of etcdkit_jobs has no value. For its default settings, write {name}: {{}}. To disable it, give it schedule: off."
                 for name in sorted(self.jobs.keys() - dict(entries(self.jobs)).keys())]
        if self.wanted["jobs"] in (None, ""):
            lines = ["etcdkit_jobs has no value. List its jobs, such as backup: {}. For a node without jobs, write etcdkit_jobs: {}."]
        if lines:
            raise Failure(*lines, "The settings of this node are unchanged.")

    def add_jobs_of_clusters(self):
        for name, cluster in self.clusters.items():
            is_complete = isinstance(cluster, dict) and cluster.get("context") and (cluster.get("repository") or {}).get("url")
            if not is_complete or cluster.keys() - {"context", "repository", "job"} or name == "main" or not re.fullmatch("[a-z0-9-]+", name):
                raise Failure(f"The cluster {name} of etcdkit_clusters needs a context and a repository with a url. It may also have a job, but nothing else.",
                              "Its name must not be main, and may have lowercase letters, digits and hyphens.", "The settings of this node are unchanged.")
            job = "backup-" + name
            self.jobs[job] = {"kind": "backup", "repository": "@" + name, **(cluster.get("job") or {}), **self.jobs.get(job, {})}

    def run(self):
        self.check_jobs()
        self.add_jobs_of_clusters()
        new = self.files()
        old = {name: read(name) for name in new}
        with tempfile.TemporaryDirectory(prefix="etcdkit-") as draft:
            for name, text in new.items():
                write(draft, name, text)
            if self.module.check_mode:
                self.preview(old, new, draft)
                return
            self.validate(draft)
        os.makedirs(FOLDER, mode=0o700, exist_ok=True)
        applied = {}
        try:
            self.changed = new != old
            install(new)
            self.protect(new)
            self.apply(applied)
        except (Failure, OSError) as error:
            lines = error.args if isinstance(error, Failure) else [str(error)]
            raise Failure(*lines, *self.undo(old, new, applied)) from None

    def validate(self, draft):
        ok, _, messages = self.etcdkit("config", "validate", folder=draft)
        if not ok:
            raise Failure(*messages, "The settings of this node are unchanged.")

    def protect(self, files):
        for name, mode in {"": 0o700, **dict.fromkeys(files, 0o600)}.items():
            path = os.path.join(FOLDER, name)
            now = os.stat(path)
            if (now.st_uid, now.st_mode & 0o777) != (0, mode):
                os.chown(path, 0, -1)
                os.chmod(path, mode)
                self.changed = True

    def apply(self, applied):
        """Applies the jobs, and notes the result in applied. It removes a job only after all others have passed."""
        self.apply_once(applied)
        unlisted = with_action(applied, "unlisted")
        if unlisted and self.module.params["remove_unlisted"]:
            self.apply_once({}, "--remove-unlisted")
        else:
            self.warn_of_unlisted(unlisted)

    def apply_once(self, applied, *flags):
        ok, result, messages = self.etcdkit("job", "apply", *flags)
        applied.update(result)
        if not ok:
            causes = []
            for job in result.get("jobs", []):
                if job["action"] == "failed":
                    causes += [f"job {job['name']}: {job['error']}", *job.get("next", "").splitlines()]
            raise Failure(*([re.sub("^> (etcdkit: )?", "  ", line) for line in causes] or messages))
        self.add_changes(result, "")
        for message in messages:
            self.warn(re.sub("^warning: ", "", message))

    def add_changes(self, result, prefix):
        for job in result.get("jobs", []):
            if job["changed"]:
                self.changed = True
                details = job.get("differences", []) if job["action"] == "updated" else []
                self.report += [f"job {job['name']}: {line}" for line in [prefix + job["action"], *details]]

    def warn_of_unlisted(self, names):
        for name in names:
            self.warn(f"the job {name} is installed, but etcdkit_jobs lacks it, so each of its runs fails. "
                      "Add it again, or remove it with etcdkit_remove_unlisted: true")

    def undo(self, old, new, applied):
        """Puts the earlier files and jobs back, and says how the node is left."""
        if old[CONFIG] is None and old[JOBS] is None:
            return ["This node had no settings before, so the new ones stay. A restore can use them."]
        install(old)
        _, again, _ = self.etcdkit("job", "apply")
        orphans = set(with_action(again, "unlisted"))
        failing = with_action(again, "failed")
        for name in orphans.intersection(with_action(applied, "installed")):
            if not self.etcdkit("job", "remove", name)[0]:
                failing.append(name)
        install(old)  # a change of the schedule has replaced the limit of the age check
        self.changed, self.report = False, []
        lines = ["The earlier settings of this node are back in place."]
        if orphans.intersection(with_action(applied, "updated")):  # the job of an earlier release was taken over
            install({JOBS: new[JOBS]})
            lines.append(f"Only the new {JOBS} stays, because a job already depends on it.")
        if failing:
            lines.append(f"Check these jobs with etcdkit job list, because they fail with those settings, too: {', '.join(failing)}")
        return lines

    def preview(self, old, new, draft):
        """Says what a real run would change. It cannot test a job."""
        self.changed = new != old
        self.report += [f"{name} would change" for name in new if new[name] != old[name]]
        for name in ["main", *self.clusters]:
            subject = "retention" if name == "main" else f"retention of @{name}"
            self.report += differences(subject, rules_in(old[CONFIG], name), rules_in(new[CONFIG], name))
        present, wanted = {}, {name: {} for name, _ in entries(self.jobs)}
        if os.path.exists(self.module.params["program"]):
            try:
                self.validate(draft)
                present, wanted = self.listed(FOLDER, installed_only=True), self.listed(draft, installed_only=False)
            except Failure as failure:
                if not self.module.params["program_changes"]:
                    raise
                self.warn(f"cannot compare the jobs, because the etcdkit that is still installed refuses the settings: {failure.args[0]}")
                return
            if not self.changed:  # somebody may have changed the scheduler
                self.add_changes(self.etcdkit("job", "apply", "--dry-run")[1], "would be ")
        for name, settings in wanted.items():
            if name in present:
                self.report += differences(f"job {name}", present[name], settings)
            elif new != old:
                self.report.append(f"job {name}: would be added")
        unlisted = sorted(present.keys() - wanted.keys())
        if unlisted and self.module.params["remove_unlisted"]:
            self.changed = True
            self.report += [f"job {name}: would be removed" for name in unlisted]
        else:
            self.warn_of_unlisted(unlisted)

    def listed(self, folder, installed_only):
        """Returns what the jobs.yaml of a folder says about each job. etcdkit hides the secrets."""
        jobs = {}
        for job in self.etcdkit("job", "list", folder=folder)[1].get("jobs", []):
            is_idle = job["status"] == "not installed" or (job["status"] == "off" and job["name"] not in self.jobs)
            if job["managed"] and not (installed_only and is_idle):
                own = {key: value for key, value in job.get("settings", {}).items() if job["sources"].get(key, "").endswith(JOBS)}
                jobs[job["name"]] = {**own, "schedule": job.get("schedule")}
        return jobs


def main():
    module = AnsibleModule(supports_check_mode=True, argument_spec={
        "host": {"required": True},
        "program": {"required": True},
        "program_changes": {"type": "bool", "default": False},
        "remove_unlisted": {"type": "bool", "default": False},
        "settings": {"type": "dict", "required": True},
        "secrets": {"type": "dict", "required": True, "no_log": True},
    })
    # Ansible would blank out each value of the variables in the result, also words like "true". The result has no
    # secret, as long as it does not repeat the invocation.
    module.no_log_values.clear()
    for ending in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
        signal.signal(ending, lambda *_: None)  # the node must end with tested settings, or with the earlier ones
    node, failure = Node(module), []
    try:
        node.run()
    except Failure as error:
        failure = list(error.args)
    except OSError as error:
        failure = [str(error), f"Check the files in {FOLDER}, and run etcdkit job list."]
    wrapper = textwrap.TextWrapper(100, subsequent_indent="    ", break_long_words=False, break_on_hyphens=False)
    report = [part for line in failure for part in wrapper.wrap(line)] or node.report
    module.exit_json(changed=node.changed, report=report, refused=bool(failure), invocation={"module_args": {}})


if __name__ == "__main__":
    main()

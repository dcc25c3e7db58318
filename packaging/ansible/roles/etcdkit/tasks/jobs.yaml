# No task shows the difference of a file, because each file can contain a secret.

- name: Create the directory of the settings
  ansible.builtin.file:
    path: /etc/etcdkit
    state: directory
    owner: root
    mode: "0700"

# etcdkit keeps variables of its own in this file, such as the limit of the age check.
- name: Write backup.env
  ansible.builtin.blockinfile:
    path: /etc/etcdkit/backup.env
    create: true
    owner: root
    mode: "0600"
    block: |
      {% for name, value in etcdkit_variables | dictsort if value is not none and value != '' and value != omit %}
      {{ name }}="{{ value | string | regex_replace('(["\\\\$`])', '\\\\\\1') }}"
      {% endfor %}
      {% if etcdkit_context %}
      ETCDKIT_CONTEXT=main
      {% endif %}
  diff: false
  no_log: true

- name: Write config.yaml
  vars:
    has_rules: "{{ etcdkit_repository | select('match', 'keep|maxSize') | list | length > 0 }}"
    etcdkit_document:
      contexts: "{{ {'main': etcdkit_context} if etcdkit_context else '' }}"
      repositories:
        main: >-
          {{ etcdkit_repository_defaults
             | combine({} if has_rules else etcdkit_retention, etcdkit_repository, {'encryptTo': etcdkit_public_keys}) }}
  ansible.builtin.template:
    src: settings.j2
    dest: /etc/etcdkit/config.yaml
    owner: root
    mode: "0600"
    validate: "{{ etcdkit_program }} config validate --config none %s"
  diff: false

- name: Write jobs.yaml
  vars:
    etcdkit_document:
      jobs: "{{ etcdkit_jobs }}"
  ansible.builtin.template:
    src: settings.j2
    dest: /etc/etcdkit/jobs.yaml
    owner: root
    mode: "0600"
    validate: "{{ etcdkit_program }} config validate --config /etc/etcdkit/config.yaml %s"
  diff: false

# In check mode, a new node has neither the program nor the files yet.
- name: Look for the program and its jobs
  ansible.builtin.stat:
    path: "{{ item }}"
    get_checksum: false
  loop: ["{{ etcdkit_program }}", /etc/etcdkit/jobs.yaml]
  when: ansible_check_mode
  register: etcdkit_present

- name: Apply the jobs
  when: not ansible_check_mode or etcdkit_present.results | map(attribute='stat.exists') is all
  ansible.builtin.command: >-
    {{ etcdkit_program }} job apply --config /etc/etcdkit/config.yaml --output json
    {{ '--dry-run' if ansible_check_mode else '' }} {{ '--remove-unlisted' if etcdkit_remove_unlisted else '' }}
  check_mode: false
  register: etcdkit_applied
  changed_when: etcdkit_applied.rc == 0 and (etcdkit_applied.stdout | from_json).changed

- name: Show what differs, and any warnings
  when: etcdkit_applied is not skipped and (notable or etcdkit_applied.stderr)
  vars:
    notable: "{{ (etcdkit_applied.stdout | from_json).jobs | rejectattr('action', 'eq', 'unchanged') | list }}"
  ansible.builtin.debug:
    msg: "{{ notable + etcdkit_applied.stderr_lines }}"

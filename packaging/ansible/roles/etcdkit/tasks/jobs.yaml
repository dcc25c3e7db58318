- name: Write the settings and apply the jobs
  etcdkit_settings:
    host: "{{ inventory_hostname }}"
    program: "{{ etcdkit_program }}"
    program_changes: "{{ etcdkit_copied is changed }}"
    remove_unlisted: "{{ etcdkit_remove_unlisted | bool }}"
    settings:
      repository: "{{ etcdkit_repository | etcdkit_without_secrets }}"
      repository_keys: "{{ etcdkit_repository | list }}"
      repository_defaults: "{{ etcdkit_repository_defaults | etcdkit_without_secrets }}"
      retention: "{{ etcdkit_retention }}"
      public_keys: "{{ etcdkit_public_keys }}"
      store_ca: "{{ lookup('ansible.builtin.file', etcdkit_store_ca_file, rstrip=false) if etcdkit_store_ca_file else '' }}"
      context: "{{ etcdkit_context | etcdkit_without_secrets }}"
      clusters: "{{ etcdkit_clusters | etcdkit_without_secrets }}"
      jobs: "{{ etcdkit_jobs | etcdkit_without_secrets }}"
      variables: "{{ etcdkit_variables | etcdkit_public_variables }}"
    secrets:
      repository: "{{ etcdkit_repository | etcdkit_secrets }}"
      repository_defaults: "{{ etcdkit_repository_defaults | etcdkit_secrets }}"
      context: "{{ etcdkit_context | etcdkit_secrets }}"
      clusters: "{{ etcdkit_clusters | etcdkit_secrets }}"
      jobs: "{{ etcdkit_jobs | etcdkit_secrets }}"
      variables: "{{ etcdkit_variables | etcdkit_secret_variables }}"
      chat_url: "{{ etcdkit_chat_url }}"
  register: etcdkit_applied

# Unlike a task that fails, debug prints each line on a line of its own.
- name: Show the changes, or the cause of a failure
  when: etcdkit_applied.report | length > 0
  ansible.builtin.debug:
    msg: "{{ etcdkit_applied.report }}"

- name: Fail if the settings were refused
  when: etcdkit_applied.refused
  ansible.builtin.fail:
    msg: The new settings do not work on this node. The task before this one says why.

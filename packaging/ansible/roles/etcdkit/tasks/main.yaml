- name: Check that the variables can be read
  etcdkit_readable:
    variables: [etcdkit_repository, etcdkit_context, etcdkit_clusters, etcdkit_variables, etcdkit_jobs, etcdkit_chat_url]

- name: Check the variables
  ansible.builtin.assert:
    that:
      - etcdkit_file | length > 0
      - etcdkit_sha256 | length == 64
      - etcdkit_repository.url | default('') | length > 0
      - etcdkit_public_keys | length > 0 and etcdkit_public_keys is not string
      - etcdkit_public_keys | reject('match', 'age1[a-z0-9]+$') | list | length == 0
      - etcdkit_public_keys | select('match', 'age1pq1') | list | length in [0, etcdkit_public_keys | length]
    fail_msg: >-
      Set etcdkit_file, its etcdkit_sha256, and the url of etcdkit_repository.
      etcdkit_public_keys is a list of public keys, which begin with age1; never give it a secret key.
      Either all of them are post-quantum (age1pq1), or none.
    quiet: true

- name: Install etcdkit
  ansible.builtin.import_tasks: install.yaml

- name: Set up the jobs
  ansible.builtin.import_tasks: jobs.yaml

# Tests, builds and publishes the release of a tag such as v0.3.0 (docs/contributing/README.md, "Releases").
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v6
        with: {fetch-depth: 0} # tests of upgrades run earlier releases from the history
      - uses: actions/setup-python@v6
        with: {python-version: "3.13"}
      - name: Compare the tag with the version
        run: grep -qx "NUMBER = \"${GITHUB_REF_NAME#v}\"" client/pegel/runtime/version.py
      - name: Lint and test
        run: bash .ci/as-root bash .ci/run

  packages:
    needs: test
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with: {python-version: "3.13"}
      - name: Build wheel and sdist
        run: |
          python -m pip install build
          PEGEL_COMPILE=0 python -m build
      - name: Install the wheel, and test it
        run: |
          python -m venv "$RUNNER_TEMP/installed"
          "$RUNNER_TEMP/installed/bin/pip" install dist/*.whl
          "$RUNNER_TEMP/installed/bin/pegel" --version | grep -F "${GITHUB_REF_NAME#v}"
          "$RUNNER_TEMP/installed/bin/python" -m dev.release_gate.smoke
      - uses: actions/upload-artifact@v7
        with: {name: packages, path: dist}

  # Wheels with compiled modules; on other systems, pip takes the pure one.
  compiled:
    needs: packages
    strategy:
      matrix:
        system: [ubuntu-latest, ubuntu-24.04-arm, macos-latest]
    runs-on: ${{ matrix.system }}
    steps:
      - uses: actions/download-artifact@v8
        with: {name: packages, path: dist}
      - uses: actions/setup-python@v6
        with: {python-version: "3.13"}
      - name: Build a wheel for each Python, install it, and test it
        env:
          CIBW_ENVIRONMENT: PEGEL_COMPILE=1
          CIBW_SKIP: "*-musllinux_* cp3??t-*"
          # {project} is the unpacked sdist. Its packages are in subfolders, so they cannot hide the wheel's.
          CIBW_TEST_COMMAND: pegel --version | grep -F compiled && cd {project} && python -m dev.release_gate.smoke
        run: |
          python -m pip install cibuildwheel
          python -m cibuildwheel --output-dir wheels dist/*.tar.gz
      - uses: actions/upload-artifact@v7
        with: {name: "compiled-${{ matrix.system }}", path: wheels}

  # Nothing is published before these wheels have passed.
  gate:
    needs: [packages, compiled]
    strategy:
      matrix:
        wheel: ["*-none-any.whl", "*-cp313-cp313-manylinux*_x86_64.whl"]
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with: {fetch-depth: 0}
      - uses: actions/setup-python@v6
        with: {python-version: "3.13"}
      - uses: actions/download-artifact@v8
        with: {path: dist, merge-multiple: true}
      - run: bash .ci/as-root bash .ci/install
      - run: bash .ci/as-root make release-gate ARGS="--wheel $(ls dist/${{ matrix.wheel }})"

  publish-packages:
    needs: [gate, image]
    runs-on: ubuntu-latest
    environment: pypi
    permissions:
      id-token: write # PyPI trusts this workflow instead of a password
    steps:
      - uses: actions/download-artifact@v8
        with: {path: dist, merge-multiple: true}
      - uses: pypa/gh-action-pypi-publish@release/v1

  # Each architecture is built and started on a machine of its own kind.
  image-parts:
    needs: gate
    strategy:
      matrix:
        include:
          - {architecture: amd64, system: ubuntu-latest}
          - {architecture: arm64, system: ubuntu-24.04-arm}
    runs-on: ${{ matrix.system }}
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v6
      - name: Build the image, and start it
        run: |
          image="ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}-${{ matrix.architecture }}"
          docker build --tag "$image" --file deploy/Containerfile .
          docker run --rm "$image" pegel --version | grep -F "${GITHUB_REF_NAME#v}"
          echo "IMAGE=$image" >> "$GITHUB_ENV"
      - name: Publish the image
        env:
          TOKEN: ${{ github.token }}
        run: |
          echo "$TOKEN" | docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          docker push "$IMAGE"

  image:
    needs: image-parts
    runs-on: ubuntu-latest
    permissions:
      packages: write
    steps:
      - name: Publish both architectures under the release's tag
        env:
          TOKEN: ${{ github.token }}
        run: |
          image="ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}"
          echo "$TOKEN" | docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"

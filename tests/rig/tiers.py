"""The marks that give a case its tier. tests/runner/tiers.py reads them from the source, and tests/TIERS.md says what
a case of each tier may do."""


def quick(case):
    return case


def gate(case):
    return case

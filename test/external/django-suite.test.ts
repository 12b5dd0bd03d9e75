// e2e: release
import { PYTHON, testSuite } from './orm-suite.ts'

const SETTINGS = `import os
DATABASES = {
    name: {
        'ENGINE': 'django.db.backends.postgresql',
        'NAME': name,
        'HOST': os.environ['PGHOST'],
        'PORT': os.environ['PGPORT'],
        'USER': os.environ['PGUSER'],
        'PASSWORD': os.environ['PGPASSWORD'],
    } for name in ('default', 'other')
}
SECRET_KEY = 'not a secret'
USE_TZ = False
DEFAULT_AUTO_FIELD = 'django.db.models.AutoField'
PASSWORD_HASHERS = ['django.contrib.auth.hashers.MD5PasswordHasher']
`

testSuite('django', {
  databases: ['default', 'other'],
  command: (_, only) => [
    'env',
    // A test creates ./cache. In another directory, that would hide the module `cache` from the second run.
    '--chdir=tests',
    PYTHON,
    'runtests.py',
    '--settings=borealis_settings',
    '--parallel=1',
    '--verbosity=2',
    '--noinput',
    ...(only?.split(',') ?? []),
  ],
  environment: () => ({ PYTHONPATH: '..' }),
  // Log lines can come between a test's name and its result.
  resultLine:
    /^(?<name>test\w* \([\w.]+\))(?:\n.*?)? \.\.\. (?:[^\n]*\n(?!test\w* \())*?(?<result>ok|FAIL|ERROR|skipped|expected failure)/gm,
  files: { 'tests/borealis_settings.py': SETTINGS },
  // It compares the durations of an XML parser, which depend only on the machine's load.
  ignored: /^test_crafted_xml_performance /,
})

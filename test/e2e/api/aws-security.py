"""Keys, secrets and users by botocore: `python3 aws-security.py ENDPOINT`. Prints what it saw, one line each."""

import sys

import botocore.exceptions
import botocore.session


def client(service, **credentials):
    return botocore.session.get_session().create_client(service, endpoint_url=sys.argv[1], **credentials)


def refused(call, **arguments):
    try:
        call(**arguments)
    except botocore.exceptions.ClientError as error:
        return error.response["Error"]["Code"]
    return "done"


kms, iam, secrets = client("kms"), client("iam"), client("secretsmanager")
key = kms.create_key()["KeyMetadata"]["KeyId"]
context = {"EncryptionContext": {"app": "shop"}}
encrypted = kms.encrypt(KeyId=key, Plaintext=b"hello", **context)["CiphertextBlob"]
print("decrypted", kms.decrypt(CiphertextBlob=encrypted, **context)["Plaintext"].decode())
print("without context", refused(kms.decrypt, CiphertextBlob=encrypted))

iam.create_user(UserName="boto")
iam.attach_user_policy(UserName="boto", PolicyArn="arn:aws:iam::aws:policy/SecretsManagerReadWrite")
keys = iam.create_access_key(UserName="boto")["AccessKey"]
user = {"aws_access_key_id": keys["AccessKeyId"], "aws_secret_access_key": keys["SecretAccessKey"]}
secrets.create_secret(Name="boto", SecretString="password")
print("secret", client("secretsmanager", **user).get_secret_value(SecretId="boto")["SecretString"])
print("clusters", refused(client("rds", **user).describe_db_clusters))
session = client("sts", **user).get_session_token()["Credentials"]
temporary = {
    "aws_access_key_id": session["AccessKeyId"],
    "aws_secret_access_key": session["SecretAccessKey"],
    "aws_session_token": session["SessionToken"],
}
print("session", client("sts", **temporary).get_caller_identity()["Arn"].split(":")[-1])

# A standard queue and a FIFO queue in Wiber, each with its dead-letter queue.
# The credentials come from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.

variable "endpoint" {
  description = "The application port of any node."
  default     = "http://127.0.0.1:8101"
}

variable "queues" {
  description = "The name of each queue, and whether it is a FIFO queue."
  type        = map(bool)
  default     = { mail = false, orders = true }
}

variable "max_receive_count" {
  description = "The number of receives after which a message moves to the dead-letter queue."
  type        = number
  default     = 5
}

variable "visibility_timeout" {
  description = "The time that a worker has for a message, in seconds."
  type        = number
  default     = 60
}

terraform {
  required_providers {
    aws = { source = "registry.terraform.io/hashicorp/aws", version = "~> 6.46" }
  }
}

provider "aws" {
  region                      = "us-east-1"
  skip_credentials_validation = true
  skip_metadata_api_check     = true
  skip_requesting_account_id  = true

  endpoints {
    sqs = var.endpoint
  }
}

resource "aws_sqs_queue" "dead" {
  for_each                  = var.queues
  name                      = "${each.key}-dead${each.value ? ".fifo" : ""}"
  fifo_queue                = each.value
  message_retention_seconds = 1209600
}

resource "aws_sqs_queue" "main" {
  for_each                    = var.queues
  name                        = "${each.key}${each.value ? ".fifo" : ""}"
  fifo_queue                  = each.value
  content_based_deduplication = each.value
  visibility_timeout_seconds  = var.visibility_timeout
  receive_wait_time_seconds   = 20
  tags                        = { team = "shop" }

  redrive_policy = jsonencode({
    deadLetterTargetArn = aws_sqs_queue.dead[each.key].arn
    maxReceiveCount     = var.max_receive_count
  })
}

resource "aws_sqs_queue_redrive_allow_policy" "dead" {
  for_each  = var.queues
  queue_url = aws_sqs_queue.dead[each.key].id

  redrive_allow_policy = jsonencode({
    redrivePermission = "byQueue"
    sourceQueueArns   = [aws_sqs_queue.main[each.key].arn]
  })
}

using Trireme.Api.Devices;

namespace Trireme.Api.Validation;

/// <summary>The status of a ResourceClaim, which schedulers and kubelets rely on.</summary>
internal static class ClaimStatusValidation
{
    private const int MaxConditions = 8;

    public static void Validate(Place now, Place old)
    {
        var (status, before) = (now["status"], old["status"]);
        var results = status["allocation"]["devices"]["results"];
        if (status["allocation"].IsSet && before["allocation"].IsSet)
        {
            status.Keep(before, "allocation");
        }
        else if (results.MaxItems(DeviceClaims.MaxDevices))
        {
            var requests = DeviceValidation.RequestNames(now["spec"]["devices"]);
            results.Items.ForEach(result => Result(result, requests));
            status["allocation"].Each(["nodeSelector"], SchedulingValidation.NodeSelector);
        }

        Reservations(status, before, old["metadata"]["deletionTimestamp"].IsSet);
        var allocated = results.Items.Select(Identity).ToHashSet();
        status["devices"].Repeated(Identity).ForEach(device => device.With(Identity(device)).DuplicateIf(true));
        foreach (var device in status["devices"].Items)
        {
            device
                .With(Identity(device))
                .InvalidIf(!allocated.Contains(Identity(device)), "must be an allocated device in the claim");
            device["conditions"].MaxItems(MaxConditions);
            device["conditions"].RequireUnique("type");
        }
    }

    private static void Result(Place result, HashSet<string> requests)
    {
        result["request"].InvalidIf(!requests.Contains(result["request"].Text), DeviceValidation.UnknownRequest);
        result["driver"].DriverName();
        result["pool"].Require();
        result["device"].Require(NameRules.Dns1123Label);
    }

    private static void Reservations(Place status, Place before, bool isDeleted)
    {
        var reserved = status["reservedFor"];
        if (reserved.IsEmpty || !reserved.MaxItems(DeviceClaims.MaxConsumers))
        {
            return;
        }

        reserved.RequireUnique("uid");
        reserved.ForbiddenIf(!status["allocation"].IsSet, "may not be specified when `allocated` is not set");
        var known = before["reservedFor"].Items.Select(consumer => consumer["uid"].Text).ToHashSet();
        var grows = reserved.Items.Exists(consumer => !known.Contains(consumer["uid"].Text));
        reserved.ForbiddenIf(isDeleted && grows, "new entries may not be added while `deletionTimestamp` is set");
        foreach (var consumer in reserved.Items)
        {
            consumer["resource"].Require();
            consumer["name"].Require();
            consumer["uid"].Require();
        }
    }

    private static string Identity(Place device) =>
        $"{device["driver"].Text}/{device["pool"].Text}/{device["device"].Text} {device["shareID"].Text}".TrimEnd();
}
